import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { loadReport, report } from "../api/cluster";
import { checkConnection, clusterName, isOtherCluster, roundTripMS, settings } from "../api/connection";
import { caller, mayMonitor, needsLogin } from "../api/credentials";
import type { Failure } from "../api/failure";
import { ask } from "../api/request";
import type { Caller } from "../api/types";
import { useLoad } from "../lib/load";
import { visible } from "../lib/names";
import { goInPlace, link, route } from "../lib/route";
import { CommandBox, okapi } from "../parts/command";
import { OpenDialog } from "../parts/dialog";
import { OnlyMonitors, Pending, State } from "../parts/states";
import { Toast } from "../parts/toast";
import { t } from "../texts/texts";
import { ChangesView } from "../views/changes";
import { ClusterView } from "../views/cluster/cluster";
import { DataView } from "../views/data/data";
import { LocksView } from "../views/locks";
import { ServicesView } from "../views/services";
import { SessionsView } from "../views/sessions";
import { Banners } from "./banners";
import { BottomBar, StatusLine, TopBar, viewTitle } from "./bars";
import { Login } from "./login";

/** useCallerAndReport keeps the signals caller and report up to date. It returns why one cannot be loaded. */
function useCallerAndReport(): { callerFailure?: Failure; reportFailure?: Failure } {
  const mayAsk = !!settings.value && !needsLogin.value;
  // These requests also keep the token valid.
  const who = useLoad(mayAsk ? "caller" : undefined, (stop) => ask<Caller>({ path: "caller", stop }), {
    everyMS: 60_000,
  });
  const everyMS = route.value.view === "cluster" ? 2000 : 10_000;
  const status = useLoad(mayAsk && mayMonitor() ? "report" : undefined, loadReport, { everyMS });
  useLayoutEffect(() => void (who.data && (caller.value = who.data)), [who.data]);
  useLayoutEffect(() => void (status.data && (report.value = status.data)), [status.data]);
  useLayoutEffect(() => {
    if (who.data && !mayMonitor() && /^(#\/cluster)?$/.test(location.hash)) goInPlace(link("data"));
  }, [who.data?.user]);
  return { callerFailure: who.failure, reportFailure: status.failure };
}

function NoMember(): JSX.Element {
  const others = settings.value?.members?.filter((member) => member.url && member.id !== settings.value?.self) ?? [];
  if (isOtherCluster.value)
    return <State title={t("This address leads to another cluster now. Reload the page to use it.")} />;
  return (
    <State
      title={
        <span role="alert">
          {settings.value?.relay ? t("okapi console has ended.") : t("No member answers at this address.")}
        </span>
      }
    >
      <p>{t("The page tries {names} every few seconds. What you typed is kept.", { names: location.host })}</p>
      {others.length > 0 && (
        <p>
          {t("The cluster may still work. Try another member:")}
          {others.map(({ name, url }) => [
            " ",
            <a class="link" href={url + "/console/" + location.hash}>
              {visible(name)}
            </a>,
          ])}
        </p>
      )}
      <button class="button" onClick={checkConnection}>
        {t("Try now")}
      </button>
      <CommandBox command={okapi("status")} />
    </State>
  );
}

function CurrentView({ reportFailure }: { reportFailure?: Failure }): JSX.Element {
  switch (route.value.view) {
    case "cluster":
      if (!mayMonitor()) return <OnlyMonitors />;
      return report.value ? (
        <ClusterView report={report.value} failure={reportFailure} />
      ) : (
        <Pending failure={reportFailure} />
      );
    case "data":
      return <DataView />;
    case "changes":
      return <ChangesView />;
    case "sessions":
      return <SessionsView />;
    case "locks":
      return <LocksView />;
    case "services":
      return <ServicesView />;
  }
}

export function App(): JSX.Element {
  const { callerFailure, reportFailure } = useCallerAndReport();
  const { view, name } = route.value;
  const main = useRef<HTMLElement>(null);
  const title = viewTitle(view);
  useEffect(
    () => void (document.title = `${visible(name) || title} · ${clusterName.value} · okapi`),
    [name, title, clusterName.value],
  );
  useLayoutEffect(() => main.current?.focus(), [view]);
  const isConnected = roundTripMS.value !== undefined;
  return (
    <>
      <TopBar />
      <Banners />
      <main ref={main} tabindex={-1}>
        <h1 class="unseen">{title}</h1>
        {!isConnected && <NoMember />}
        {/* The view stays while no member answers, and so does what was typed into it. */}
        <div class="view" hidden={!isConnected}>
          {caller.value ? (
            <CurrentView reportFailure={reportFailure} />
          ) : (
            <Pending failure={needsLogin.value ? undefined : callerFailure} />
          )}
        </div>
      </main>
      <StatusLine />
      <BottomBar />
      <OpenDialog />
      <Toast />
      {needsLogin.value && <Login />}
    </>
  );
}

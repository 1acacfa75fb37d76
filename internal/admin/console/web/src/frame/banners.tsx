// Lines with stripes above the view. Stripes mean that what you see is not the live state of this cluster.
import type { ComponentChildren, JSX } from "preact";
import { hasLeader, memberName, roundTripMS } from "../api/connection";
import { readableNames } from "../api/items";
import { visible } from "../lib/names";
import { ago } from "../lib/format";
import { useShortcuts } from "../lib/shortcuts";
import { momentText, timeOf } from "../lib/moment";
import { go, link, linkHere, moment, route } from "../lib/route";
import { t } from "../texts/texts";
import { followed } from "../views/cluster/follow";

export function Banner({
  tone,
  children,
}: {
  tone: "past" | "bad" | "warn" | "follow";
  children: ComponentChildren;
}): JSX.Element {
  return (
    <div class={`banner ${tone}-tone`} role={tone === "bad" || tone === "warn" ? "alert" : "status"}>
      {children}
    </div>
  );
}

function PastBanner({ at }: { at: string }): JSX.Element {
  const [now, time] = [linkHere({ at: undefined }), timeOf(at)];
  const showsPast = route.value.view === "data" || route.value.view === "changes";
  useShortcuts({ n: () => go(now) });
  return (
    <Banner tone="past">
      <span class="grow">
        <b class="past">
          {time === undefined
            ? t("The moment: {moment}.", { moment: momentText(at) })
            : t("You see {moment}, {ago}.", { moment: momentText(at), ago: ago(time) })}
        </b>{" "}
        {showsPast
          ? t("Nothing can be changed here, only restored.")
          : t("That applies only to Data and Changes. This view shows the current state.")}
      </span>
      <a class="button" href={now}>
        {t("Back to now")} <kbd>n</kbd>
      </a>
    </Banner>
  );
}

export function Banners(): JSX.Element {
  const isConnected = roundTripMS.value !== undefined;
  const source = followed.value.find((one) => one.phase);
  return (
    <section aria-label={t("Notices")}>
      {moment.value && <PastBanner at={moment.value} />}
      {isConnected && !hasLeader.value && (
        <Banner tone="bad">
          <span class="grow">
            <b>{t("There is no leader, so nothing can be written.")}</b>{" "}
            {t("You see what {member} has, which may be old.", { member: memberName.value })}
          </span>
        </Banner>
      )}
      {route.value.view === "changes" && readableNames().length > 0 && (
        <Banner tone="follow">
          <span class="grow">
            {t("Your roles allow only {names}.", { names: visible(readableNames().join(", ")) })}
          </span>
        </Banner>
      )}
      {source && route.value.view !== "cluster" && (
        <Banner tone="follow">
          <b class="grow">{t("Following {kind} {servers}", { kind: source.title, servers: source.servers })}</b>
          <a class="link" href={link("cluster")}>
            {t("Details")}
          </a>
        </Banner>
      )}
    </section>
  );
}

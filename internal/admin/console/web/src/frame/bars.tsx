// The bars around the view.
import type { JSX } from "preact";
import { report } from "../api/cluster";
import { clusterName, memberName, roundTripMS, settings } from "../api/connection";
import { caller } from "../api/credentials";
import { hasHistory } from "../api/items";
import { ShortcutsDialog, MomentDialog, SettingsDialog, toggleTheme } from "../dialogs/console";
import { count, zoneName } from "../lib/format";
import { useShortcuts } from "../lib/shortcuts";
import { momentText } from "../lib/moment";
import { visible } from "../lib/names";
import { isDark, isPhone, language, zone } from "../lib/preferences";
import { go, link, moment, route, views, type View } from "../lib/route";
import { copy, CopyButton, okapi, viewCommand } from "../parts/command";
import { openDialog } from "../parts/dialog";
import { Icon, Logo } from "../parts/icon";
import { t } from "../texts/texts";
import { lastName } from "../views/data/data";
import { Search } from "./search";

export function viewTitle(view: View): string {
  const titles = {
    cluster: t("Cluster"),
    data: t("Data"),
    changes: t("Changes"),
    sessions: t("Sessions"),
    locks: t("Locks"),
    services: t("Services"),
  };
  return titles[view];
}

function viewLink(view: View): string {
  return link(view, view === "data" && !isPhone.value ? lastName.value : "");
}

function ViewLinks(props: { class: string; withIcons?: boolean }): JSX.Element {
  const needsAttention = report.value?.health.healthy === false && route.value.view !== "cluster";
  return (
    <nav class={props.class} aria-label={t("Views")}>
      {views.map((view) => (
        <a
          href={viewLink(view)}
          aria-current={view === route.value.view ? "page" : undefined}
          data-text={viewTitle(view)}
        >
          {props.withIcons && <Icon name={view} />}
          {viewTitle(view)}
          {view === "cluster" && needsAttention && <span class="dot" role="img" aria-label={t("needs attention")} />}
        </a>
      ))}
    </nav>
  );
}

export function TopBar(): JSX.Element {
  const chooseMoment = hasHistory() && ((): void => openDialog(<MomentDialog />));
  useShortcuts({ ...Object.fromEntries(views.map((view, i) => [i + 1, () => go(viewLink(view))])), t: chooseMoment });
  const user = caller.value?.user;
  return (
    <header class="top-bar">
      <a class="brand" href={link("cluster")} aria-label={clusterName.value}>
        <Logo />
        <b class="cut not-phone">{clusterName.value}</b>
      </a>
      <ViewLinks class="tabs not-phone" />
      <Search />
      {chooseMoment && (
        <button class={moment.value ? "button past" : "button bare"} title={t("Go to a moment")} onClick={chooseMoment}>
          <Icon name="clock" />
          <span class="unseen-on-phone">{moment.value ? momentText(moment.value) : t("Now")}</span>
        </button>
      )}
      <button class="button bare" title={t("Settings")} onClick={() => openDialog(<SettingsDialog />)}>
        <Icon name="user" />
        <span class="unseen-on-phone">{user ? visible(user) : t("Settings")}</span>
      </button>
    </header>
  );
}

export function BottomBar(): JSX.Element {
  return <ViewLinks class="bottom-bar" withIcons />;
}

function RoundTrip(): JSX.Element | null {
  const ms = roundTripMS.value;
  if (ms === undefined) return <span class="bad">{t("no member answers")}</span>;
  if (!settings.value || settings.value.relay) return null;
  return <span class="only-middle">{t("{member} answers in {n} ms", { member: memberName.value, n: count(ms) })}</span>;
}

export function StatusLine(): JSX.Element {
  const command = okapi(viewCommand.value || "status");
  const showShortcuts = (): void => openDialog(<ShortcutsDialog />);
  const revision = report.value?.cluster.revision;
  useShortcuts({ c: () => copy(command), "?": showShortcuts });
  return (
    <footer class="status-line not-phone">
      <span class="row grow">
        <code class="cut">{visible(command)}</code>
        <CopyButton text={command} label={t("Copy this view as a command")} />
      </span>
      <RoundTrip />
      {!!revision && <span class="only-middle">{t("revision {n}", { n: count(revision) })}</span>}
      <button title={t("Time zone")} onClick={() => (zone.value = zone.value === "utc" ? "local" : "utc")}>
        {zoneName()}
      </button>
      <button title={t("Language")} onClick={() => (language.value = language.value === "zh" ? "en" : "zh")}>
        {language.value === "zh" ? "English" : "中文"}
      </button>
      <button title={t("Colours")} onClick={toggleTheme}>
        {isDark() ? t("Light") : t("Dark")}
      </button>
      <button aria-label={t("Keyboard")} onClick={showShortcuts}>
        <kbd>?</kbd>
      </button>
    </footer>
  );
}

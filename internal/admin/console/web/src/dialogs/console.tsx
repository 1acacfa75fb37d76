// Dialogs about the console itself. None of them changes the cluster.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clusterName, loadAgain, settings } from "../api/connection";
import { caller, token, zooKeeperUser } from "../api/credentials";
import { zoneName } from "../lib/format";
import { parseMoment } from "../lib/moment";
import { isDark, language, letterShortcuts, theme, zone } from "../lib/preferences";
import { go, linkHere } from "../lib/route";
import { Choice, Facts } from "../parts/controls";
import { closeDialog, Dialog, Field, openDialog } from "../parts/dialog";
import { t } from "../texts/texts";

export function MomentDialog(): JSX.Element {
  const [text, setText] = useState("");
  const moment = parseMoment(text);
  const hasTimes = settings.value?.foreign !== "etcd";
  const goTo = (at: string | undefined): void => (
    closeDialog(),
    go(linkHere({ at, tab: undefined, a: undefined, b: undefined }))
  );
  const quick = { "1m": t("1 minute ago"), "10m": t("10 minutes ago"), "1h": t("1 hour ago"), "1d": t("1 day ago") };
  return (
    <Dialog
      title={t("Which moment do you want to see?")}
      button={t("Go there")}
      tone="past"
      disabled={!moment}
      act={() => goTo(moment)}
    >
      <Field
        label={hasTimes ? t("A time in {zone}, a time span or a revision", { zone: zoneName() }) : t("Revision")}
        placeholder={hasTimes ? "14:19, 2026-12-22 17:30, 10m, rev 8214903" : "8214903"}
        value={text}
        onInput={setText}
      />
      {hasTimes && (
        <div class="row wrap">
          {Object.entries(quick).map(([span, label]) => (
            <button type="button" class="button" onClick={() => goTo(parseMoment(span))}>
              {label}
            </button>
          ))}
        </div>
      )}
      <p class="dim">
        {t("The views Data and Changes then show that moment. You can restore items there, but not edit them.")}
      </p>
    </Dialog>
  );
}

export function ShortcutsDialog(): JSX.Element {
  const keys: [string, string][] = [
    [t("Search, or go to a name"), "/"],
    [t("Views"), "1 … 6"],
    [t("Down, up"), "j k"],
    [t("Open, close"), "→ ←"],
    [t("Znodes or keys"), "z"],
    [t("Edit"), "e"],
    [t("Save"), "Ctrl ↵"],
    [t("History"), "h"],
    [t("Earlier, later change"), "[ ]"],
    [t("Restore"), "r"],
    [t("Undo"), "u"],
    [t("Create below, remove"), "a Del"],
    [t("More actions"), "m"],
    [t("Next value format"), "v"],
    [t("Go to a moment"), "t"],
    [t("Back to now"), "n"],
    [t("Copy the name"), "y"],
    [t("Copy this view as a command"), "c"],
    [t("Pause live changes"), "space"],
    [t("Back, close"), "esc"],
  ];
  return (
    <Dialog title={t("Keyboard")}>
      <dl class="keys">
        {keys.map(([action, pressed]) => (
          <div>
            <dt>{action}</dt>
            <dd>{pressed.split(" ").map((key) => (key === "…" ? key : <kbd>{key}</kbd>))}</dd>
          </div>
        ))}
      </dl>
      <label class="row dim">
        <input
          type="checkbox"
          checked={letterShortcuts.value === "on"}
          onChange={(event) => (letterShortcuts.value = event.currentTarget.checked ? "on" : "off")}
        />
        {t("Letters and digits are shortcuts. Turn this off for speech input.")}
      </label>
    </Dialog>
  );
}

export function SettingsDialog(): JSX.Element {
  const { user, roles } = caller.value ?? {};
  const cluster = clusterName.value;
  const labels = { language: t("Language"), colours: t("Colours"), times: t("Time zone") };
  return (
    <Dialog title={user ? t("{user} at {cluster}", { user, cluster }) : cluster}>
      <Facts
        facts={[
          [t("Roles"), roles?.join(", ")],
          [t("ZooKeeper user"), zooKeeperUser.value.split(":")[0]],
          [
            labels.language,
            <Choice
              label={labels.language}
              options={[
                ["en", "English"],
                ["zh", "中文"],
              ]}
              chosen={language.value}
              onChoose={(to) => (language.value = to)}
            />,
          ],
          [
            labels.colours,
            <Choice
              label={labels.colours}
              options={[
                ["system", t("System")],
                ["light", t("Light")],
                ["dark", t("Dark")],
              ]}
              chosen={theme.value}
              onChoose={(to) => (theme.value = to)}
            />,
          ],
          [
            labels.times,
            <Choice
              label={labels.times}
              options={[
                ["local", t("Local")],
                ["utc", "UTC"],
              ]}
              chosen={zone.value}
              onChoose={(to) => (zone.value = to)}
            />,
          ],
        ]}
      />
      <div class="row wrap">
        <button type="button" class="button" onClick={() => openDialog(<ShortcutsDialog />)}>
          {t("Keyboard")}
        </button>
        <ZooKeeperUserButton />
        {(token.value || zooKeeperUser.value) && (
          <button type="button" class="button" onClick={() => ((token.value = ""), location.reload())}>
            {t("Log out")}
          </button>
        )}
      </div>
    </Dialog>
  );
}

export function toggleTheme(): void {
  theme.value = isDark() ? "light" : "dark";
}

/** ZooKeeperUserButton lets the user prove an identity for access lists. okapi console has a flag for that. */
export function ZooKeeperUserButton(): JSX.Element | null {
  if (settings.value?.relay) return null;
  return (
    <button type="button" class="button" onClick={() => openDialog(<ZooKeeperUserDialog />)}>
      {t("Use a ZooKeeper user…")}
    </button>
  );
}

function ZooKeeperUserDialog(): JSX.Element {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  function use(): void {
    zooKeeperUser.value = `${name}:${password}`;
    loadAgain();
  }
  return (
    <Dialog title={t("Use a ZooKeeper user")} button={t("Use")} disabled={!name} act={use}>
      <p class="mid">
        {t("This works like addauth digest in zkCli.sh. The password stays in this tab until you reload or close it.")}
      </p>
      <Field label={t("Name")} value={name} onInput={setName} />
      <Field label={t("Password")} type="password" value={password} onInput={setPassword} />
    </Dialog>
  );
}

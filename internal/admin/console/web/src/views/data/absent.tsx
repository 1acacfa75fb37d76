// What stands in the place of an item that is not there, or that the user may not read.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { settings } from "../../api/connection";
import { caller } from "../../api/credentials";
import { hasHistory, readableNames, readLog, upTo } from "../../api/items";
import type { Change, Name } from "../../api/types";
import { ZooKeeperUserButton } from "../../dialogs/console";
import { RestoreDialog } from "../../dialogs/restore";
import { CreateDialog } from "../../dialogs/write";
import { ago, when } from "../../lib/format";
import { useShortcuts } from "../../lib/shortcuts";
import { useLoad } from "../../lib/load";
import { isZnode, parentOf, shellWord, visible } from "../../lib/names";
import { link, moment } from "../../lib/route";
import { authorText } from "../../parts/change";
import { useCommand } from "../../parts/command";
import { openDialog } from "../../parts/dialog";
import { Icon } from "../../parts/icon";
import { FullName } from "../../parts/name";
import { FailureLine, Loading, State } from "../../parts/states";
import { t, tx } from "../../texts/texts";

export function Denied({ name }: { name: Name }): JSX.Element {
  const user = caller.value?.user;
  useCommand(`get ${shellWord(name)}`);
  return (
    <State title={t("You may not read this.")}>
      {user && <p>{t("You are {user}. A user with the role root can grant you read access.", { user })}</p>}
      {readableNames().length > 0 && (
        <p>{t("Your roles allow only {names}.", { names: visible(readableNames().join(", ")) })}</p>
      )}
      {isZnode(name) && (
        <p>
          {settings.value?.relay
            ? t("If you know a user of its ACL, start okapi console with --zookeeper-user.")
            : t("If you know a user of its ACL, use that one.")}
        </p>
      )}
      {isZnode(name) && <ZooKeeperUserButton />}
    </State>
  );
}

function Removed({ name, change }: { name: Name; change: Change }): JSX.Element {
  const { data: first } = useLoad(String(change.command), (stop) => firstStepOf(name, change, stop));
  const restore =
    !change.ephemeral &&
    !!first &&
    (() =>
      openDialog(<RestoreDialog name={name} moment={`before:${first}`} label={t("before its removal")} recursive />));
  useShortcuts({ r: restore });
  const values = { name: <FullName name={name} />, ago: change.time && ago(change.time) };
  return (
    <State title={change.time ? tx("{name} was removed {ago}.", values) : tx("{name} was removed.", values)}>
      {change.by && <p>{t("{by} removed it at {time}.", { by: authorText(change.by), time: when(change.time) })}</p>}
      {change.ephemeral && <p>{t("It belonged to a session or lease.")}</p>}
      <div class="row wrap">
        {restore && (
          <button class="button past" onClick={restore}>
            <Icon name="undo" /> {t("Restore it…")}
          </button>
        )}
        <a class="button" href={link("data", name, { at: `before:${first ?? change.command}` })}>
          {t("See it as it was")}
        </a>
        <a class="button bare" href={link("data", name, { tab: "history" })}>
          {t("History")}
        </a>
      </div>
    </State>
  );
}

/**
 * firstStepOf returns the command with which the removal of a subtree began. A subtree is removed in steps, the top
 * last. The steps are the removals by the same author that follow each other within seconds.
 */
async function firstStepOf(name: Name, last: Change, stop: AbortSignal): Promise<number> {
  for (let [first, older] = [last, last.command]; ;) {
    const { changes } = await readLog(name, { recursive: true, older, values: false, limit: 500 }, stop);
    if (changes.length === 0) return first.command;
    for (const earlier of changes) {
      const pauseMS = Date.parse(first.time ?? "") - Date.parse(earlier.time ?? "");
      const isStep = earlier.by === last.by && earlier.what === "delete" && earlier.name !== name;
      // Others may have written between two steps.
      if (!(pauseMS <= 2000) || (!isStep && (earlier.by === last.by || earlier.name === name))) return first.command;
      [first, older] = [isStep ? earlier : first, earlier.number];
    }
  }
}

export function Missing({ name }: { name: Name }): JSX.Element {
  const at = moment.value;
  const [search, setSearch] = useState("memory");
  const query = { limit: 1, values: false, search, ...upTo(at) };
  const { data, failure } = useLoad(JSON.stringify(query), (stop) => readLog(name, query, stop));
  useCommand(`log ${shellWord(name)}`);
  if (!data && !failure) return <Loading />;
  const last = data?.changes[0];
  if (last?.what === "delete") return <Removed name={name} change={last} />;
  const values = { name: <FullName name={name} /> };
  return (
    <State title={at ? tx("{name} did not exist then.", values) : tx("{name} does not exist.", values)}>
      {data && hasHistory() && !at && (
        <p>
          {search === "all"
            ? t("The history does not have it either.")
            : t("The recent history does not have it either.")}
        </p>
      )}
      <FailureLine failure={failure} />
      <div class="row wrap">
        {!at && (
          <button class="button" onClick={() => openDialog(<CreateDialog initial={name} />)}>
            {t("Create it…")}
          </button>
        )}
        {search === "memory" && !settings.value?.foreign && (
          <button class="button" onClick={() => setSearch("all")}>
            {t("Search the older history")}
          </button>
        )}
        <a class="button bare" href={link("data", parentOf(name))}>
          {t("Go to its parent")}
        </a>
      </div>
    </State>
  );
}

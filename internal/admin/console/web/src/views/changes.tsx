// The view of changes as they are made. A parent that changes too fast to read is counted, and not listed.
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { settings } from "../api/connection";
import { token, zooKeeperUser } from "../api/credentials";
import { asFailure, type Failure } from "../api/failure";
import { hasHistory, readLog, readableNames, startNames, upTo, watch, type Log } from "../api/items";
import type { Change, Name } from "../api/types";
import { RestoreDialog } from "../dialogs/restore";
import { count, dateTime, when } from "../lib/format";
import { useShortcuts } from "../lib/shortcuts";
import { useLoad } from "../lib/load";
import { isName, parentOf, prefixOf, shellWord, visible } from "../lib/names";
import { go, goInPlace, link, linkHere, moment, route } from "../lib/route";
import { isVisible } from "../lib/timing";
import { download } from "../lib/values";
import { Author, entriesOf, Summary, type Entry } from "../parts/change";
import { useCommand } from "../parts/command";
import { Filter } from "../parts/controls";
import { openDialog } from "../parts/dialog";
import { whatText } from "../parts/difference";
import { Icon } from "../parts/icon";
import { ShortName } from "../parts/name";
import { FailureLine, Pending, State } from "../parts/states";
import { Table, type Column } from "../parts/table";
import { t } from "../texts/texts";

const entriesMax = 1000;
/** earlierMax is how many changes from before the watch are listed, and perParent how many of them for one parent. */
const [earlierMax, perParent] = [300, 20];
/** Above fastRate commands a second, changes are counted instead of listed, until the rate falls to slowRate. */
const [fastRate, slowRate] = [20, 5];
/** floodChanges is the number of changes a second above which the page takes a break, to spare the member. */
const floodChanges = 5000;

const keyOf = (change: Change): string => `${change.number} ${change.name} ${change.time}`;

/** Feed collects the changes of some watches between two drawings. */
class Feed {
  /** entries has the newest first. */
  entries: Entry[] = [];
  /** fast has the commands a second of the parents that are not listed. */
  fast = new Map<Name, number>();
  /** rate is the number of changes in the last second. isFlooded says that some were not even counted. */
  rate = 0;
  isFlooded = false;
  failure?: Failure;
  #counts = new Map<Name, number>();
  #changes = 0;
  #quietSeconds = 0;
  readonly #listed: Name;

  /** listed is the parent whose changes are listed however fast they are. */
  constructor(listed: Name) {
    this.#listed = listed;
  }

  take(changes: Change[]): "skip" | undefined {
    const fresh: Entry[] = [];
    for (const entry of entriesOf(changes)) {
      const parent = parentOf(entry.name);
      const commands = (this.#counts.get(parent) ?? 0) + 1;
      this.#counts.set(parent, commands);
      const isFast = this.fast.has(parent) || commands > fastRate;
      if (!isFast || this.#isListed(parent)) fresh.push(entry);
    }
    this.entries = entriesOf([...fresh.reverse(), ...this.entries]).slice(0, entriesMax);
    if ((this.#changes += changes.length) <= floodChanges) return undefined;
    [this.isFlooded, this.#quietSeconds] = [true, 0];
    return "skip";
  }

  #isListed(parent: Name): boolean {
    return this.#listed !== "" && prefixOf(parent) === prefixOf(this.#listed);
  }

  endSecond(): void {
    const isFast = (parent: Name, commands: number): boolean =>
      commands > (this.fast.has(parent) ? slowRate : fastRate) && !this.#isListed(parent);
    if (this.#changes > 0 || !this.isFlooded) {
      this.fast = new Map(
        [...this.#counts].filter(([parent, commands]) => isFast(parent, commands)).sort((a, b) => b[1] - a[1]),
      );
      this.rate = this.#changes;
    }
    if (++this.#quietSeconds > 3) this.isFlooded = false;
    [this.#counts, this.#changes] = [new Map(), 0];
  }
}

/** isOptional reports whether a list goes on without one of several names: a user may lack the items below it. */
function isOptional(names: Name[], error: unknown): boolean {
  return names.length > 1 && readableNames().length > 0 && asFailure(error).isDenied;
}

interface Live {
  feed?: Feed;
  /** begun grows whenever a watch begins without knowing what came before. */
  begun: number;
}

/** useLive watches some names while the tab is visible, and draws again a few times a second. */
function useLive(names: Name[], listed: Name, ephemeral: false | undefined): Live {
  const [live, setLive] = useState<Live>({ begun: 0 });
  useEffect(() => {
    setLive(({ begun }) => ({ begun }));
    if (!isVisible.value || moment.value) return;
    const [control, feed] = [new AbortController(), new Feed(listed)];
    const begin = (): void => setLive(({ begun }) => ({ feed, begun: begun + (feed.isFlooded ? 0 : 1) }));
    for (const name of names) {
      watch(name, { recursive: true, ephemeral }, control.signal, begin, (changes) => feed.take(changes)).catch(
        (error: unknown) => isOptional(names, error) || (feed.failure = asFailure(error)),
      );
    }
    let ticks = 0;
    const timer = setInterval(
      () => (++ticks % 4 === 0 && feed.endSecond(), setLive(({ begun }) => ({ feed, begun }))),
      250,
    );
    return () => (control.abort(), clearInterval(timer));
  }, [names.join(), ephemeral, isVisible.value, moment.value, token.value, zooKeeperUser.value]);
  return live;
}

/** entriesOfLogs joins logs of up to limit changes each. It ends where the first of them was cut. */
function entriesOfLogs(logs: Log[], limit: number): Entry[] {
  const end = Math.max(0, ...logs.map(({ changes }) => (changes.length < limit ? 0 : changes.at(-1)!.number)));
  return entriesOf(
    logs
      .flatMap((log) => log.changes)
      .filter((change) => change.number >= end)
      .sort((a, b) => b.number - a.number),
  );
}

async function loadEarlier(
  names: Name[],
  query: object,
  stop: AbortSignal,
  show: (first: Entry[]) => void,
): Promise<Entry[]> {
  async function read(limit: number, more: object): Promise<Entry[]> {
    const logs = names.map((name) =>
      readLog(name, { recursive: true, values: false, limit, ...query, ...more }, stop).catch((error: unknown) =>
        isOptional(names, error) ? { changes: [] } : Promise.reject(error),
      ),
    );
    return entriesOfLogs(await Promise.all(logs), limit);
  }
  // The newest come at once. To find others behind a busy parent, the member may go through all of its history.
  const newest = await read(perParent, { per_parent: undefined });
  if (newest.length === 0) return moment.value ? read(earlierMax, { search: undefined, per_parent: undefined }) : []; // The disk may have them.
  show(newest);
  return read(earlierMax, {});
}

/** joined returns the live entries, and then the earlier ones that are not among them. */
function joined(live: Entry[], earlier: Entry[]): Entry[] {
  const known = new Set(live.map((entry) => `${entry.command} ${entry.name[0]}`));
  const all = [...live, ...earlier.filter((entry) => !known.has(`${entry.command} ${entry.name[0]}`))];
  return hasHistory() ? all.sort((a, b) => b.number - a.number) : all;
}

/** isBy reports whether the author of a change has a name or an address, as the parameter by of a log does. */
function isBy({ by = "" }: Change, wanted: string): boolean {
  return by === wanted || by.split(/ from |, /).includes(wanted);
}

function canUndo(entry: Entry): boolean {
  return hasHistory() && !entry.ephemeral;
}

function undo({ top, command, last, others }: Entry): void {
  const undoes = [{ first: command, last }];
  openDialog(<RestoreDialog name={top} moment={`before:${command}`} recursive={others > 0} undoes={undoes} />);
}

function historyLink({ name, what, command, ephemeral }: Entry): string {
  const parameters = what === "delete" || ephemeral || !hasHistory() ? {} : { tab: "history", a: String(command) };
  return link("data", name, { ...parameters, at: undefined });
}

function columns(): Column<Entry>[] {
  const author = ({ by }: Entry): JSX.Element | undefined =>
    by ? (
      <a class="name-link" href={linkHere({ by: by.split(" from ")[0] })} title={t("Only the changes of this author")}>
        <Author by={by} />
      </a>
    ) : undefined;
  const undoButton = (entry: Entry): JSX.Element | false =>
    canUndo(entry) && (
      <button
        class="button bare small"
        title={t("Undo…")}
        aria-label={t("Undo the change of {name}", { name: entry.name })}
        onClick={() => undo(entry)}
      >
        <Icon name="undo" />
      </button>
    );
  return [
    {
      title: t("Time"),
      width: 110,
      class: "mid",
      cell: ({ time }) => <time title={time && dateTime(time)}>{when(time)}</time>,
    },
    { title: t("What"), width: 90, class: "mid", cell: (entry) => whatText(entry.what) },
    {
      title: t("Name"),
      class: "lead",
      cell: (entry) => (
        <a class="name-link" href={historyLink(entry)}>
          <ShortName name={entry.name} />
        </a>
      ),
    },
    { title: t("Change"), class: "mid not-phone", cell: (entry) => <Summary entry={entry} /> },
    { title: t("By"), width: 200, cell: author },
    { title: t("Undo"), width: 56, class: "actions", cell: undoButton },
  ];
}

function Toolbar({
  feed,
  rows,
  isPaused,
  waiting,
  togglePause,
}: {
  feed?: Feed;
  rows: Entry[];
  isPaused: boolean;
  waiting: number;
  togglePause: () => void;
}): JSX.Element {
  const { name, parameters } = route.value;
  const [typed, setTyped] = useState(name);
  useLayoutEffect(() => setTyped(name), [name]);
  const below = (text: string): void =>
    go(
      link("changes", text === "" || isName(text) ? text : "/" + text, { quiet: parameters.quiet, by: parameters.by }),
    );
  const rate =
    feed &&
    (feed.isFlooded
      ? t("More than {n} changes a second. Only a part is seen.", { n: count(floodChanges) })
      : t("Changes in the last second: {n}", { n: count(feed.rate) }));
  return (
    <div class="toolbar wrap">
      <form onSubmit={(event) => (event.preventDefault(), below(typed.trim()))}>
        <Filter
          label={t("Only below a name")}
          value={typed}
          onInput={(text) => (setTyped(text), text === "" && below(""))}
        />
      </form>
      <button
        class="button"
        hidden={!hasHistory()}
        aria-pressed={!!parameters.quiet}
        onClick={() => goInPlace(linkHere({ quiet: parameters.quiet ? undefined : "yes" }))}
      >
        {t("Hide ephemeral")}
      </button>
      {parameters.by && (
        <button class="button" aria-pressed onClick={() => goInPlace(linkHere({ by: undefined }))}>
          {t("Only by {who}", { who: visible(parameters.by) })}
        </button>
      )}
      {!moment.value && (
        <button class="button" onClick={togglePause}>
          <Icon name={isPaused ? "play" : "pause"} />{" "}
          {isPaused ? t("Resume ({n} new)", { n: count(waiting) }) : t("Pause")} <kbd>space</kbd>
        </button>
      )}
      <span class="grow dim right not-phone">{rate}</span>
      <button
        class="button bare not-phone"
        onClick={() => download("changes.jsonl", rows.map((row) => JSON.stringify(row) + "\n").join(""))}
      >
        {t("Export")}
      </button>
    </div>
  );
}

export function ChangesView(): JSX.Element {
  const { name, parameters } = route.value;
  const [at, names, ephemeral] = [
    moment.value,
    name ? [name] : startNames(),
    parameters.quiet && hasHistory() ? (false as const) : undefined,
  ];
  const { feed, begun } = useLive(names, name, ephemeral);
  const query = {
    ephemeral,
    ...upTo(at),
    by: parameters.by,
    per_parent: name || parameters.by || settings.value?.foreign ? undefined : perParent,
  };
  const key = JSON.stringify([names, query]);
  const earlier = useLoad<Entry[]>(key, (stop, show) => loadEarlier(names, query, stop, show), { version: begun });
  useCommand(at ? `log -r ${shellWord(names[0]!)}` : `watch -r ${shellWord(names[0]!)}`);

  // The rows also stand still while the pointer is on them, so that a click hits the row that was meant.
  const [isPaused, setPaused] = useState(false);
  const [isPointedAt, setPointedAt] = useState(false);
  const isHidden = (entry: Entry): boolean =>
    parameters.by ? !isBy(entry, parameters.by) : !!feed?.fast.has(parentOf(entry.name));
  const latest = joined(feed?.entries ?? [], earlier.data ?? []).filter((entry) => !isHidden(entry));
  const shown = useRef({ key, rows: latest });
  if (shown.current.key !== key || shown.current.rows.length === 0 || !(isPaused || isPointedAt))
    shown.current = { key, rows: latest };
  const { rows } = shown.current;
  const newest = rows[0] && latest.findIndex((entry) => keyOf(entry) === keyOf(rows[0]!));
  const togglePause = (): void => setPaused(!isPaused);
  useShortcuts({ " ": !at && togglePause });

  return (
    <div class="column">
      <Toolbar
        feed={feed}
        rows={rows}
        isPaused={isPaused}
        waiting={newest !== undefined && newest >= 0 ? newest : latest.length}
        togglePause={togglePause}
      />
      {!!feed?.fast.size && (
        <p class="fast dim">
          {t("Too fast to read, so only counted:")}
          {[...feed.fast].slice(0, 8).map(([parent, rate]) => (
            <a class="tag" href={link("changes", parent)}>
              <ShortName name={parent} /> {count(rate)}/s
            </a>
          ))}
        </p>
      )}
      <FailureLine failure={feed?.failure} />
      {rows.length === 0 && !earlier.data && <Pending failure={earlier.failure} />}
      {rows.length === 0 && earlier.data && (
        <State
          title={
            at
              ? t("The history has no change up to then.")
              : feed?.fast.size
                ? t("No other changes yet.")
                : t("No changes yet.")
          }
        >
          {!at && <p>{t("They appear here as they are made.")}</p>}
        </State>
      )}
      {rows.length > 0 && (
        <div
          class="column"
          onPointerMove={(event) =>
            setPointedAt(event.pointerType === "mouse" && !!(event.target as Element).closest("td"))
          }
          onPointerLeave={() => setPointedAt(false)}
        >
          <Table
            label={t("Changes")}
            rows={rows}
            columns={columns()}
            keyOf={keyOf}
            linkOf={historyLink}
            classOf={(entry) => (entry.ephemeral ? "dim" : "")}
            isMain
          >
            <p class="note">
              {query.per_parent
                ? t(
                    "Older changes are left out: at most {n} are listed for each parent. The history of an item has all of them.",
                    { n: perParent },
                  )
                : t("Older changes are left out. The history of an item has all of them.")}
            </p>
          </Table>
        </div>
      )}
    </div>
  );
}

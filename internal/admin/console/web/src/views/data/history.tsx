// The history of an item, or of all that is below it: a time line, the changes, and two moments side by side.
//
// With n changes there are n+1 positions. Position i is the state right before change i, oldest first, and position n
// is now. An address names a position by the number of the change after it, so a link shows the same tomorrow.
import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { settings } from "../../api/connection";
import { readLog, type Log } from "../../api/items";
import { listFirst } from "../../api/request";
import type { Change, Difference, Item, Name } from "../../api/types";
import { RestoreDialog } from "../../dialogs/restore";
import { count, msOf, when } from "../../lib/format";
import { useShortcuts } from "../../lib/shortcuts";
import { useLoad, type Loader } from "../../lib/load";
import { momentText, timeOf } from "../../lib/moment";
import { authorOf, lastPartOf, relativeTo, shellWord } from "../../lib/names";
import { goInPlace, linkHere, moment, route } from "../../lib/route";
import { hasValue } from "../../lib/values";
import { Author, entriesOf, summarizedBytesMax, Summary, type Entry } from "../../parts/change";
import { useCommand } from "../../parts/command";
import { openDialog } from "../../parts/dialog";
import { Differences, firstDifferenceOf, whatText } from "../../parts/difference";
import { Icon } from "../../parts/icon";
import { ShortName } from "../../parts/name";
import { FailureLine, Pending, State } from "../../parts/states";
import { t } from "../../texts/texts";
import { TimeLine } from "./time_line";

interface HistoryProps {
  name: Name;
  /** item is missing if it does not exist now. */
  item?: Item;
  /** version changes when the item does. */
  version: number;
}

/** Depth says how much history is loaded. */
interface Depth {
  commands: number;
  search: "memory" | "all";
}

interface History extends Log {
  /** entries has the oldest first. */
  entries: Entry[];
  /** isCut says that the member has older changes than these. */
  isCut: boolean;
  /** isSearching says that the member still looks for older ones on its disk. */
  isSearching?: boolean;
}

/** changesMax bounds the changes for each command that is asked for. One command may have thousands. */
const changesMax = 100;

/** commandsMin is how many changes of one item are looked for on the disk, without a request of the user. */
const commandsMin = 3;

interface HistoryQuery {
  recursive: boolean;
  values: boolean;
  ephemeral?: false;
}

async function loadHistory(
  name: Name,
  query: HistoryQuery,
  depth: Depth,
  stop: AbortSignal,
  show: (first: History) => void,
): Promise<History> {
  async function read(commands: number, search: string | undefined): Promise<History> {
    const limit = commands * changesMax;
    const log = await readLog(name, { ...query, decode: query.values, commands, search, limit, end: true }, stop);
    const entries = entriesOf(log.changes).reverse();
    return {
      ...log,
      entries,
      isCut: search !== undefined && (entries.length >= commands || log.changes.length >= limit),
    };
  }
  const first = await read(depth.commands, depth.search);
  // The memory of a busy cluster has only the last minutes.
  const isShort =
    first.end === "history-ends" && first.entries.length < commandsMin && first.entries[0]?.what !== "create";
  if (!isShort || query.recursive || depth.search === "all") return first;
  show({ ...first, isSearching: true });
  return read(commandsMin, undefined);
}

/** positionOf returns the position that a number of an address names. */
function positionOf(entries: Entry[], number: string | undefined): number {
  const found = number ? entries.findIndex((entry) => entry.command >= Number(number)) : -1;
  return found < 0 ? entries.length : found;
}

/** usualPosition returns where the earlier side begins: at the console's moment, or else before the last change. */
function usualPosition(entries: Entry[]): number {
  const [time, number] = [timeOf(moment.value), Number(moment.value?.split(":")[1])];
  const isLater = (entry: Entry): boolean =>
    time
      ? msOf(entry.time ?? 0) > time
      : moment.value?.startsWith("rev:")
        ? (entry.revision ?? 0) > number
        : entry.command >= number;
  const found = moment.value ? entries.findIndex(isLater) : -1;
  return found < 0 ? entries.length - 1 : found;
}

function timeText(change: Change): string {
  return change.time ? when(change.time) : t("revision {n}", { n: count(change.revision ?? change.number) });
}

/** labelOf names a position by the change that led to it. */
function labelOf(entries: Entry[], position: number): string {
  if (position === entries.length) return t("Now");
  return position === 0 ? t("before {time}", { time: timeText(entries[0]!) }) : timeText(entries[position - 1]!);
}

function EntryText({ entry, previous, top }: { entry: Entry; previous?: Entry; top?: Name }): JSX.Element {
  const summary = useMemo(
    () =>
      !top && entry.what === "set" && previous?.item && entry.item && hasValue(entry.item)
        ? firstDifferenceOf(previous.item, entry.item)
        : undefined,
    [entry, previous],
  );
  const lines =
    summary?.lines === 1 ? t("changed 1 line") : summary?.lines && t("changed {n} lines", { n: count(summary.lines) });
  return (
    <>
      <span class="cut">
        <b>{authorOf(entry.by).who}</b> {lines || whatText(entry.what)}
      </span>
      <span class="dim">{timeText(entry)}</span>
      <span class="row dim entry-summary">
        {top && <ShortName name={entry.name === top ? lastPartOf(top) : relativeTo(top, entry.name)} />}
        <span class="cut">{summary ? <bdi>{summary.text}</bdi> : <Summary entry={entry} />}</span>
      </span>
    </>
  );
}

/** differencesMax is how many differences are shown. */
const differencesMax = 100;

interface ComparisonProps {
  name: Name;
  recursive: boolean;
  entries: Entry[];
  /** positions are the earlier and the later one. numbers are the changes after them, if they are not now. */
  positions: [number, number];
  numbers: [number | undefined, number | undefined];
}

function Comparison({ name, recursive, entries, positions, numbers }: ComparisonProps): JSX.Element {
  const [from, to] = numbers.map((number) => number && `before:${number}`);
  const query = { name, recursive, from, to, decode: true };
  const isSame = from === to;
  // The member lists an item that the user may not read whether or not it has changed.
  const isWanted = (one: Difference): boolean =>
    one.name === name || !((one.was ?? one.is)?.owner || (one.was?.denied && one.is?.denied));
  const load = (stop: AbortSignal): Promise<Difference[]> =>
    listFirst({ path: "diff", query, stop }, differencesMax, isWanted);
  const { data, failure } = useLoad(isSame ? undefined : JSON.stringify(query), load, {
    version: entries.at(-1)?.number,
  });
  useCommand(
    isSame
      ? `log ${shellWord(name)}`
      : `diff ${recursive ? "-r " : ""}${shellWord(name)} --from ${from}${to ? ` --to ${to}` : ""}`,
  );

  const sides = positions.map((position, i) => {
    const at = [from, to][i] || undefined;
    // A link may name a change that is older than the list.
    const isListed = !at || position > 0 || numbers[i] === entries[0]?.command;
    const label = isListed ? labelOf(entries, position) : momentText(at);
    const restore =
      !!at && (() => openDialog(<RestoreDialog name={name} recursive={recursive} moment={at} label={label} />));
    return { label, restore, by: entries[position - 1]?.by };
  });
  useShortcuts({ r: sides[0]!.restore });
  return (
    <div class="comparison" tabindex={0} role="group" aria-label={t("What differs")}>
      <header>
        {sides.map(({ label, restore, by }, i) => (
          <div class="row">
            <span class="grow cut">
              <b class={i === 0 ? "past" : undefined}>{label}</b>{" "}
              <span class="dim">
                <Author by={by} />
              </span>
            </span>
            {restore && (
              <button class="button" onClick={restore}>
                <Icon name="undo" /> {t("Restore…")}
              </button>
            )}
          </div>
        ))}
      </header>
      {isSame ? (
        <p class="note">{t("Both sides show the same moment. Move one of them.")}</p>
      ) : (
        !data && <Pending failure={failure} />
      )}
      {data?.length === 0 && <p class="note">{t("Nothing differs between these two moments.")}</p>}
      {data && <Differences top={name} all={data.slice(0, differencesMax)} />}
      {data && data.length > differencesMax && (
        <div class="fold">{t("More items differ. The command at the bottom prints all.")}</div>
      )}
    </div>
  );
}

function Older({
  history,
  depth,
  setDepth,
}: {
  history: History;
  depth: Depth;
  setDepth: (depth: Depth) => void;
}): JSX.Element {
  const oldest = history.entries[0];
  if (history.isSearching) return <span role="status">{t("Searching the older history…")}</span>;
  if (history.isCut) {
    return (
      <button class="link" onClick={() => setDepth({ ...depth, commands: depth.commands * 4 })}>
        {t("Show older changes")}
      </button>
    );
  }
  const isWhole = oldest?.what === "create" && oldest.name === route.value.name && !history.end;
  if (isWhole || depth.search === "all" || settings.value?.foreign)
    return <>{t("The history has no older changes.")}</>;
  return (
    <button class="link" onClick={() => setDepth({ ...depth, search: "all" })}>
      {t("Search the older history")}
    </button>
  );
}

export function HistoryTab({ name, item, version }: HistoryProps): JSX.Element {
  const { a, b, below } = route.value.parameters;
  const canBeDeep = !item || item.kind === "folder" || !!item.children;
  const recursive = below ? below === "yes" : canBeDeep && !(item && hasValue(item));
  const [depth, setDepth] = useState<Depth>({ commands: 50, search: "memory" });
  const values = !recursive && !!item && item.size <= summarizedBytesMax / 4;
  // Locks and the like would fill the history of a subtree. But an item that is gone may have been ephemeral itself.
  const query: HistoryQuery = { recursive, values, ephemeral: recursive && item ? false : undefined };
  const load: Loader<History> = (stop, show) => loadHistory(name, query, depth, stop, show);
  const { data, failure } = useLoad(`${recursive}`, load, { version: `${version} ${JSON.stringify(depth)}` });
  const entries = data?.entries ?? [];
  const later = positionOf(entries, b);
  const earlier = Math.min(later, a ? positionOf(entries, a) : usualPosition(entries));
  const addressOf = (from: number, to: number): string =>
    linkHere({
      a: String(entries[from]?.command ?? entries.at(-1)!.number + 1),
      b: entries[to] && String(entries[to].command),
    });
  const showChange = (i: number): void => void (entries[i] && goInPlace(addressOf(i, i + 1)));
  useShortcuts({ "[": () => showChange(later - 2), "]": () => showChange(later) });
  const listed = useRef<HTMLOListElement>(null);
  useEffect(() => listed.current?.querySelector(".later")?.scrollIntoView({ block: "nearest" }), [b]);

  if (!data) return <Pending failure={failure} />;
  const older = <Older history={data} depth={depth} setDepth={setDepth} />;
  if (entries.length === 0) return <State title={t("The recent history has no change of this.")}>{older}</State>;
  const numbers: ComparisonProps["numbers"] = [
    earlier === 0 && a ? Number(a) : entries[earlier]?.command,
    later === 0 && b ? Number(b) : entries[later]?.command,
  ];
  return (
    <>
      <TimeLine
        times={entries.map((entry) => entry.time)}
        positions={[earlier, later]}
        labelOf={(position) => labelOf(entries, position)}
        onMove={(from, to) => goInPlace(addressOf(from, to))}
      />
      <div class="history">
        <div class="entries">
          {canBeDeep && item?.kind !== "folder" && (
            <label class="row dim">
              <input
                type="checkbox"
                checked={recursive}
                onChange={() => goInPlace(linkHere({ below: recursive ? "no" : "yes", a: undefined, b: undefined }))}
              />
              {t("With all that is below it")}
            </label>
          )}
          <ol ref={listed} aria-label={t("Changes, newest first")}>
            {entries
              .map((entry, i) => (
                <li key={entry.number + entry.name}>
                  <a
                    href={addressOf(i, i + 1)}
                    class={
                      i + 1 === later
                        ? "later"
                        : i + 1 === earlier
                          ? "earlier"
                          : i >= earlier && i < later
                            ? "between"
                            : undefined
                    }
                  >
                    <EntryText entry={entry} previous={entries[i - 1]} top={recursive ? name : undefined} />
                  </a>
                </li>
              ))
              .reverse()}
          </ol>
          <footer class="dim">
            {older}
            <FailureLine failure={failure} />
          </footer>
        </div>
        <Comparison
          name={name}
          recursive={recursive}
          entries={entries}
          positions={[earlier, later]}
          numbers={numbers}
        />
      </div>
    </>
  );
}

// Changes in lists: those of one command are one entry.
import type { JSX } from "preact";
import { onNewUser } from "../api/credentials";
import { readLog } from "../api/items";
import type { Change, Item, Name } from "../api/types";
import { permissionsOf, whoOf } from "../lib/access";
import { count, size } from "../lib/format";
import { useLoad } from "../lib/load";
import { authorOf, commonAncestor } from "../lib/names";
import { t } from "../texts/texts";
import { summaryOf } from "./difference";

/** Entry is a change, with the others that its command has made. */
export interface Entry extends Change {
  others: number;
  /** top is the lowest name at or above all of their items. */
  top: Name;
  /** last is the number of the last of them. */
  last: number;
}

/** entriesOf joins neighbouring changes of one command. An entry shows the item with the shortest name. */
export function entriesOf(changes: (Change | Entry)[]): Entry[] {
  const entries: Entry[] = [];
  for (const change of changes) {
    const [last, entry] = [entries.at(-1), { others: 0, top: change.name, last: change.number, ...change }];
    if (!last || !change.command || last.command !== change.command || last.name[0] !== change.name[0]) {
      entries.push(entry);
      continue;
    }
    const shown = entry.name.length < last.name.length ? entry : last;
    entries[entries.length - 1] = {
      ...shown,
      others: last.others + entry.others + 1,
      top: commonAncestor(last.top, entry.top),
      last: Math.max(last.last, entry.last),
    };
  }
  return entries;
}

/** summarizedBytesMax is the size of the largest value that is loaded only to describe a change. */
export const summarizedBytesMax = 64 << 10;

/** readVersions returns an item before and after a change. */
async function readVersions(change: Change, stop: AbortSignal): Promise<{ was?: Item; is?: Item }> {
  const { changes } = await readLog(change.name, { older: change.number + 1, limit: 3, decode: true }, stop);
  const at = changes.findIndex((one) => one.number === change.number);
  return at < 0 ? {} : { was: changes[at + 1]?.item, is: changes[at]?.item };
}

const summaries = new Map<string, string>();
onNewUser(() => summaries.clear());

async function loadSummary(key: string, change: Change, stop: AbortSignal): Promise<string> {
  if (summaries.has(key)) return summaries.get(key)!;
  const { was, is } = await readVersions(change, stop);
  const text = was && is ? summaryOf(was, is) : "";
  if (summaries.size > 2000) summaries.clear();
  summaries.set(key, text);
  return text;
}

/** Summary says in a few words what an entry has changed. It loads the values for that. */
export function Summary({ entry }: { entry: Entry }): JSX.Element {
  const { what, item, others } = entry;
  const isWanted = what === "set" && others === 0 && !!item && item.size <= summarizedBytesMax;
  const key = `${entry.number} ${entry.name}`;
  const { data } = useLoad(isWanted ? key : undefined, (stop) => loadSummary(key, entry, stop));
  if (others > 0) return <>{t("and {n} more", { n: count(others) })}</>;
  if (what === "access") return <>{item?.acl?.map((one) => `${whoOf(one)}: ${permissionsOf(one)}`).join("; ")}</>;
  if (data) return <bdi>{data}</bdi>;
  return <>{entry.ephemeral ? t("ephemeral") : item && !item.denied && size(item.size)}</>;
}

export function authorText(by: string | undefined): string {
  const author = authorOf(by);
  return author.address ? t("{who} from {address}", author) : author.who;
}

/** Author shows who has made a change, and from where. */
export function Author({ by }: { by?: string }): JSX.Element {
  const { who, address } = authorOf(by);
  return (
    <>
      <bdi>{who}</bdi> <span class="dim not-phone">{address}</span>
    </>
  );
}

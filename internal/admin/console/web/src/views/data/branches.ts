// The part of the tree that the page has loaded. Keys are in folders, as if slashes made them.
import { signal } from "@preact/signals";
import { onNewUser } from "../../api/credentials";
import { asFailure, type Failure } from "../../api/failure";
import { isPartlyReadable, listItems, readableNames, readLog } from "../../api/items";
import type { Item, Name } from "../../api/types";
import { branchesAbove, isZnode } from "../../lib/names";
import { moment } from "../../lib/route";

export interface Branch {
  /** items are the first ones below a name. isComplete says that there are no others. */
  items: Item[];
  isComplete: boolean;
  /** removed are children that were removed lately. */
  removed?: Name[];
  failure?: Failure;
}

export const pageItems = 200;
/** reloadedItemsMax is how many items of a branch are loaded again. The others come again by scrolling. */
const reloadedItemsMax = 2000;

const branches = signal({ moment: moment.peek(), byName: new Map<Name, Branch>() });
const loading = new Map<Name, AbortController>();
export const openNames = signal(new Set<Name>(["/", "key:"]));

onNewUser(() => (endLoads(), (branches.value = { moment: moment.value, byName: new Map() })));

export function branchOf(name: Name): Branch | undefined {
  return branches.value.moment === moment.value ? branches.value.byName.get(name) : undefined;
}

/** branchesVersion changes when a branch does. */
export function branchesVersion(): unknown {
  return branches.value;
}

function update(name: Name, branch: Branch | undefined): void {
  const byName = new Map(branches.value.moment === moment.value ? branches.value.byName : []);
  if (branch) byName.set(name, branch);
  else byName.delete(name);
  branches.value = { moment: moment.value, byName };
}

async function removedBelow(name: Name, stop: AbortSignal): Promise<Name[]> {
  const query = { recursive: true, depth: 1, what: "delete", ephemeral: false, values: false, limit: 20 };
  const { changes } = await readLog(name, query, stop);
  return [...new Set(changes.map((change) => change.name))].filter((one) => one !== name);
}

/** load loads some items of a branch, after those that it keeps. It ends an earlier load of that branch. */
async function load(name: Name, kept: Item[], limit: number): Promise<void> {
  const [at, control, old] = [moment.value, new AbortController(), branchOf(name)];
  const isWanted = (): boolean => !control.signal.aborted && at === moment.value;
  loading.get(name)?.abort();
  loading.set(name, control);
  try {
    const query = { depth: 1, limit, after: kept.at(-1)?.name };
    const page = await listItems(name, at, query, control.signal);
    const branch = { items: kept.concat(page), isComplete: page.length < limit, removed: old?.removed };
    const namesOf = (items: Item[] | undefined): string | undefined => items?.map((item) => item.name).join("\n");
    if (isWanted()) update(name, branch);
    // This reads the history, so it is done only for a small branch whose names have changed.
    if (
      isWanted() &&
      !at &&
      isZnode(name) &&
      branch.isComplete &&
      (!old?.removed || namesOf(old.items) !== namesOf(branch.items))
    ) {
      const removed = await removedBelow(name, control.signal).catch(() => undefined);
      if (isWanted()) update(name, { ...branch, removed });
    }
  } catch (error) {
    const failure = asFailure(error);
    if (isWanted()) update(name, { items: failure.isTransient ? (old?.items ?? []) : [], isComplete: false, failure });
  } finally {
    if (loading.get(name) === control) loading.delete(name);
  }
}

/** loadMore loads the next items of a branch, unless that is under way or has failed. */
export function loadMore(name: Name): void {
  const branch = branchOf(name);
  if (!loading.has(name) && !branch?.failure && !branch?.isComplete) void load(name, branch?.items ?? [], pageItems);
}

/** reload loads the open branches again, and drops the others. With onlySmall it leaves those that are not complete. */
export function reload(onlySmall: boolean): void {
  if (branches.value.moment !== moment.value) return;
  for (const [name, branch] of branches.value.byName) {
    const isShown = [...branchesAbove(name), name].every((one) => openNames.value.has(one));
    const isSmall = !!branch.failure || (branch.isComplete && branch.items.length < reloadedItemsMax - pageItems);
    if (!isShown) update(name, undefined);
    else if (!onlySmall || (isSmall && !loading.has(name)))
      void load(name, [], Math.min(reloadedItemsMax, branch.items.length + pageItems));
  }
}

/** endLoads ends all loads. It is for a change of the moment. */
export function endLoads(): void {
  for (const control of loading.values()) control.abort();
  loading.clear();
}

export function setOpen(names: Name[], isOpen: boolean): void {
  const next = new Set(openNames.value);
  for (const name of names) next[isOpen ? "add" : "delete"](name);
  openNames.value = next;
}

export interface Row {
  name: Name;
  depth: number;
  /** type is "more" for the row that stands for the items of the branch with this name that are not loaded. */
  type: "item" | "removed" | "more";
  /** item is missing for a row that is there only because it is selected or found. */
  item?: Item;
  /** isOpen is undefined if the row has no children. */
  isOpen?: boolean;
}

/** rowsBelow adds the rows of a branch. path has the selected name, and those above it. */
function rowsBelow(rows: Row[], name: Name, depth: number, path: Name[]): void {
  const branch = branchOf(name);
  const items = new Map<Name, Item | undefined>(branch?.items.map((item) => [item.name, item]));
  items.delete(name); // The key a/ is in the folder a/, whose row stands for it.
  for (const readable of readableNames().filter(isZnode)) {
    const way = [...branchesAbove(readable), readable];
    const next = way.includes(name) && way[way.indexOf(name) + 1];
    if (next && !items.has(next)) items.set(next, undefined); // The user may not list the znodes on the way.
  }
  const removed = (branch?.removed ?? []).filter((one) => !items.has(one));
  const names = removed.length > 0 ? [...items.keys(), ...removed].sort() : [...items.keys()];
  // The selected item may be far behind those that are loaded. Then it comes first.
  const wanted = path[path.indexOf(name) + 1];
  if (branch && !branch.isComplete && !branch.failure && path.includes(name) && wanted && !items.has(wanted))
    names.unshift(wanted);
  for (const one of names) {
    const item = items.get(one);
    const hasChildren = item
      ? !!item.children || item.kind === "folder"
      : isPartlyReadable(one) || (one !== path.at(-1) && path.includes(one));
    const isOpen = hasChildren ? openNames.value.has(one) : undefined;
    rows.push({ name: one, depth, type: removed.includes(one) ? "removed" : "item", item, isOpen });
    if (isOpen) rowsBelow(rows, one, depth + 1, path);
  }
  if (!branch?.isComplete) rows.push({ name, depth, type: "more" });
}

/** rowsOf returns the rows of all znodes or of all keys, as far as they are loaded and open. */
export function rowsOf(top: Name, selected: Name): Row[] {
  const rows: Row[] = [];
  const path = selected ? [...branchesAbove(selected), selected] : [];
  if (!isZnode(top)) {
    rowsBelow(rows, top, 0, path);
    return rows;
  }
  const isOpen = openNames.value.has(top);
  rows.push({ name: top, depth: 0, type: "item", isOpen });
  if (isOpen) rowsBelow(rows, top, 1, path);
  return rows;
}

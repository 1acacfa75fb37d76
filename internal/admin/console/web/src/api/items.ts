// Reading and changing items.
import { momentFields } from "../lib/moment";
import { prefixOf, topOf } from "../lib/names";
import { sleep } from "../lib/timing";
import { loadAgain, settings } from "./connection";
import { caller } from "./credentials";
import { asFailure, orMissing } from "./failure";
import { ask, stream } from "./request";
import type {
  Change,
  Difference,
  Edit,
  EditResult,
  Item,
  Job,
  JobLine,
  Name,
  Progress,
  SearchHit,
  SearchLine,
  SearchProgress,
  Skipped,
  Undo,
} from "./types";

/** tops returns the names below which all items are. A ZooKeeper has no keys, and an etcd no znodes. */
export function tops(): Name[] {
  const foreign = settings.value?.foreign;
  if (readableNames().length > 0) return [...new Set(readableNames().map(topOf))];
  return foreign === "zookeeper" ? ["/"] : foreign === "etcd" ? ["key:"] : ["/", "key:"];
}

/** readableNames returns where the ranges begin that the user may read, unless the user may read everything. */
export function readableNames(): Name[] {
  return (caller.value?.limited && caller.value.readable) || [];
}

/** startNames returns the names at which the user begins. */
export function startNames(): Name[] {
  return readableNames().length > 0 ? readableNames() : tops();
}

/** isPartlyReadable reports whether a name is at or above one of readableNames. */
export function isPartlyReadable(name: Name): boolean {
  return readableNames().some((one) => one === name || one.startsWith(prefixOf(name)));
}

/** readablePart yields a list of items. It drops the last line that says that the user may read only these. */
async function* readablePart<T>(name: Name, batches: AsyncGenerator<T[]>): AsyncGenerator<T[]> {
  let hasAny = false;
  try {
    for await (const batch of batches) {
      hasAny ||= batch.length > 0;
      yield batch;
    }
  } catch (error) {
    if (asFailure(error).code !== "permission-denied" || !(hasAny || isPartlyReadable(name))) throw error;
  }
}

export function hasHistory(): boolean {
  return settings.value?.foreign !== "zookeeper";
}

/** readItem returns an item at a moment, or undefined if it does not exist. */
export function readItem(name: Name, moment?: string, stop?: AbortSignal): Promise<Item | undefined> {
  return ask<Item>({ path: "item", query: { name, decode: true, ...momentFields(moment) }, stop }).catch(orMissing);
}

/** listItems returns items below a name, without their values. */
export async function listItems(
  name: Name,
  moment: string | undefined,
  query: object,
  stop?: AbortSignal,
): Promise<Item[]> {
  const batches = stream<Item>({
    path: "items",
    query: { name, values: false, ...momentFields(moment), ...query },
    stop,
  });
  return (await Array.fromAsync(readablePart(name, batches)).catch(orMissing))?.flat() ?? [];
}

export interface Log {
  /** changes has the newest first. */
  changes: Change[];
  /** end is the code of the last line, if that says why there are no older ones. */
  end?: string;
}

/** readLog returns changes of an item. Unless the query says otherwise, it looks only into the member's memory. */
export async function readLog(name: Name, query: object, stop?: AbortSignal): Promise<Log> {
  const log: Log = { changes: [] };
  if (!hasHistory()) return log;
  try {
    for await (const batch of stream<Change>({ path: "log", query: { name, search: "memory", ...query }, stop })) {
      log.changes.push(...batch);
    }
  } catch (error) {
    const failure = asFailure(error);
    if (!failure.isMissing && failure.code !== "history-ends" && failure.code !== "search-ended") throw failure;
    log.end = failure.code;
  }
  return log;
}

/** upTo returns the parameters of a log that ends at a moment. */
export function upTo(moment: string | undefined): object {
  const { at, before, rev } = momentFields(moment);
  return { until: at, older: before, rev };
}

export interface Found extends SearchProgress {
  hits: SearchHit[];
  /** isOver says that the search has ended. It has searched everything only if done is set too. */
  isOver: boolean;
}

/** search searches below some names, one after the other, and shows what it has found as it goes. */
export async function search(
  names: Name[],
  query: object,
  stop: AbortSignal,
  show: (found: Found) => void,
): Promise<Found> {
  let found: Found = { hits: [], items: 0, denied: 0, done: true, isOver: false };
  for (const name of names) {
    const before = found;
    for await (const batch of readablePart(
      name,
      stream<SearchLine>({ path: "search", query: { name, ...query }, stop }),
    )) {
      const hits = [...found.hits, ...batch.flatMap((line) => line.hit ?? [])];
      const last = batch.findLast((line) => line.progress)?.progress;
      found = last
        ? {
            ...found,
            hits,
            items: before.items + last.items,
            denied: before.denied! + (last.denied ?? 0),
            done: before.done && last.done,
          }
        : { ...found, hits };
      show(found);
    }
  }
  return { ...found, isOver: true };
}

/**
 * watch calls take with the changes of an item until stop is aborted. After a break it goes on where it was, at any
 * member. It calls begin when changes before that may have been missed: at first, and if the history has passed by.
 */
export async function watch(
  name: Name,
  query: object,
  stop: AbortSignal,
  begin: () => void,
  take: (changes: Change[]) => unknown,
): Promise<void> {
  let newer: number | undefined;
  while (!stop.aborted) {
    try {
      const request = {
        path: "watch",
        query: { name, values: false, newer, ...query },
        accept: "text/event-stream",
        stop,
      };
      for await (const batch of stream<Change>(request)) {
        if (batch.length === 0 && !newer) begin();
        if (batch.length === 0) continue;
        // The numbers of a ZooKeeper or an etcd do not tell the changes of one command apart.
        newer = settings.value?.foreign ? undefined : batch.at(-1)!.number;
        if ((await take(batch)) === "skip") {
          newer = undefined;
          break;
        }
      }
    } catch (error) {
      const failure = asFailure(error);
      if (failure.code === "compacted") newer = undefined;
      else if (!failure.isTransient) throw failure;
    }
    await sleep(1000, stop);
  }
}

/** edit changes items, all of them or none. */
export function edit(change: Edit): Promise<EditResult> {
  return ask<EditResult>({ path: "edit", body: change }).finally(loadAgain);
}

export type JobKind = "restore" | "remove" | "copy" | "move";

export interface JobReport {
  progress: Progress;
  /** undo has the changes that the job has made. */
  undo?: Undo;
  /** left has the first items that were left as they are. */
  left: Skipped[];
  /** first has the first changes of a dry run. Of all its items, ephemeral have an owner and denied cannot be read. */
  first: Difference[];
  ephemeral: number;
  denied: number;
}

/** joinUndos adds the changes of a step to those before it. */
function joinUndos(earlier: Undo | undefined, step: Undo): Undo {
  const changes = [...(earlier?.changes ?? [])];
  for (const span of step.changes ?? []) {
    const last = changes.at(-1);
    if (last && last.last + 1 >= span.first) changes[changes.length - 1] = { first: last.first, last: span.last };
    else changes.push(span);
  }
  return { ...step, changes };
}

/** runJob runs a job, or with dry_run finds out what it would do. It shows its progress as it goes. */
export async function runJob(
  kind: JobKind,
  job: Job,
  show: (report: JobReport) => void,
  stop?: AbortSignal,
): Promise<JobReport> {
  let report: JobReport = {
    progress: { created: 0, changed: 0, removed: 0, left: 0 },
    left: [],
    first: [],
    ephemeral: 0,
    denied: 0,
  };
  for await (const batch of stream<JobLine>({ path: kind, body: job, stop })) {
    const [steps, changes] = [batch.flatMap((line) => line.progress ?? []), batch.flatMap((line) => line.change ?? [])];
    report = {
      progress: steps.at(-1) ?? report.progress,
      undo: batch.flatMap((line) => line.undo ?? []).reduce(joinUndos, report.undo),
      left: report.left.concat(batch.flatMap((line) => line.left ?? [])).slice(0, 20),
      first: report.first.concat(changes).slice(0, 20),
      ephemeral: report.ephemeral + changes.filter((change) => change.was?.owner).length,
      denied: report.denied + changes.filter((change) => change.was?.denied).length,
    };
    show(report);
  }
  return report;
}

// Differences between the lines of texts.
import { diffArrays } from "diff";

/** Hunk says that the lines from one index up to another one, without it, are replaced by others. */
export interface Hunk {
  from: number;
  to: number;
  lines: string[];
}

/** comparisonMS is how long a comparison may take. After that, all lines count as replaced. */
const comparisonMS = 80;

function hunksBetween(was: string[], is: string[]): Hunk[] {
  const parts = diffArrays(was, is, { timeout: comparisonMS });
  if (!parts) return [{ from: 0, to: was.length, lines: is }];
  const hunks: Hunk[] = [];
  let index = 0;
  let open: Hunk | undefined;
  for (const part of parts) {
    if (!part.added && !part.removed) open = undefined;
    else if (!open) hunks.push((open = { from: index, to: index, lines: [] }));
    if (!part.added) index += part.count;
    if (open && part.added) open.lines = open.lines.concat(part.value);
    if (open) open.to = index;
  }
  return hunks;
}

/** Pair is a row of a comparison: the indexes of a line in both texts. One is missing if the line is only in one. */
export interface Pair {
  was?: number;
  is?: number;
  same: boolean;
}

export function pairsBetween(was: string[], is: string[]): Pair[] {
  const pairs: Pair[] = [];
  let [left, right] = [0, 0];
  for (const hunk of [...hunksBetween(was, is), { from: was.length, to: was.length, lines: [] }]) {
    while (left < hunk.from) pairs.push({ was: left++, is: right++, same: true });
    for (const end = right + hunk.lines.length; left < hunk.to || right < end;) {
      pairs.push({ was: left < hunk.to ? left++ : undefined, is: right < end ? right++ : undefined, same: false });
    }
  }
  return pairs;
}

/** sharedEnds returns how many characters two lines share at their beginning and at their end, in whole words. */
export function sharedEnds(a: string, b: string): [number, number] {
  const inWord = (c = ""): boolean => /[\w\ud800-\udfff]/.test(c);
  const shortest = Math.min(a.length, b.length);
  let [start, end] = [0, 0];
  while (start < shortest && a[start] === b[start]) start++;
  while (end < shortest - start && a.at(-1 - end) === b.at(-1 - end)) end++;
  while (start > 0 && inWord(a[start - 1])) start--;
  while (end > 0 && inWord(a.at(-end))) end--;
  return [start, end];
}

/** merge applies two changes of one text together. It returns undefined if they touch the same lines. */
export function merge(base: string, mine: string, theirs: string): string | undefined {
  const lines = base.split("\n");
  const hunks = [mine, theirs].flatMap((text) => hunksBetween(lines, text.split("\n"))).sort((a, b) => a.from - b.from);
  const merged: string[][] = [];
  let last: Hunk | undefined;
  for (const hunk of hunks) {
    if (JSON.stringify(hunk) === JSON.stringify(last)) continue;
    if (last && (hunk.from < last.to || hunk.from === last.from)) return undefined;
    merged.push(lines.slice(last?.to ?? 0, hunk.from), hunk.lines);
    last = hunk;
  }
  return [...merged, lines.slice(last?.to ?? 0)].flat().join("\n");
}

/** blame returns for each line of the last version the index of the version that wrote it. The oldest is first. */
export function blame(versions: string[][]): number[] {
  let writers: number[] = [];
  versions.forEach((lines, version) => {
    const pairs = pairsBetween(versions[version - 1] ?? [], lines).filter((pair) => pair.is !== undefined);
    // If the comparison was given up, a line that the version before has too gets no writer.
    const before = new Set(pairs.some((pair) => pair.same) ? [] : versions[version - 1]);
    writers = pairs.map((pair) => (pair.same ? writers[pair.was!]! : before.has(lines[pair.is!]!) ? -1 : version));
  });
  return writers;
}

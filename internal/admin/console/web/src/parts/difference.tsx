// How two versions of an item differ.
import type { ComponentChild, JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Difference, Item, Name } from "../api/types";
import { accessText } from "../lib/access";
import { pairsBetween, sharedEnds, type Pair } from "../lib/diff";
import { count, size } from "../lib/format";
import { lastPartOf, relativeTo, visible } from "../lib/names";
import { isPhone } from "../lib/preferences";
import { isSameValue, linesOf, readableText } from "../lib/values";
import { t, word } from "../texts/texts";
import { NameLink } from "./name";

/** contextLines is how many equal lines stay visible around a change. */
const contextLines = 3;
/** lineCharsMax is how much is shown of each part of a long line. */
const lineCharsMax = 2000;

const cutEnd = (text: string): string => visible(text.length > lineCharsMax ? text.slice(0, lineCharsMax) + "…" : text);
const cutStart = (text: string): string => visible(text.length > lineCharsMax ? "…" + text.slice(-lineCharsMax) : text);

/** changedLine shows a line, and marks the part that the other one does not have. */
function changedLine(line: string, other: string | undefined): ComponentChild {
  const [start, end] = other === undefined ? [0, 0] : sharedEnds(line, other);
  if (start + end < 2) return cutEnd(line);
  return [
    cutStart(line.slice(0, start)),
    <b>{cutEnd(line.slice(start, line.length - end))}</b>,
    cutEnd(line.slice(line.length - end)),
  ];
}

/** folded returns the pairs, with a number in place of each run of equal lines that is far from a change. */
function folded(pairs: Pair[]): (Pair | number)[] {
  const rows: (Pair | number)[] = [];
  pairs.forEach((pair, i) => {
    const last = rows.at(-1);
    if (pairs.slice(Math.max(0, i - contextLines), i + contextLines + 1).some((near) => !near.same)) rows.push(pair);
    else if (typeof last === "number") rows[rows.length - 1] = last + 1;
    else rows.push(1);
  });
  return rows;
}

interface Side {
  index?: number;
  line?: string;
}

function cells({ index, line }: Side, other: Side, kind: "same" | "removed" | "added"): JSX.Element {
  const Text = { same: "span", removed: "del", added: "ins" }[line === undefined ? "same" : kind] as "span";
  return (
    <>
      <span class="line-number">{index !== undefined && index + 1}</span>
      <Text class="line-text">
        {line !== undefined && (kind === "same" ? cutEnd(line) : changedLine(line, other.line))}
      </Text>
    </>
  );
}

interface TextDifferenceProps {
  was: string;
  is: string;
  /** isStacked puts the new lines below the old ones. Otherwise they stand side by side. */
  isStacked?: boolean;
}

export function TextDifference({ was, is, isStacked }: TextDifferenceProps): JSX.Element {
  const [rowsMax, setRowsMax] = useState(300);
  const { left, right, rows } = useMemo(() => {
    const [left, right] = [linesOf(was), linesOf(is)];
    return { left, right, rows: folded(pairsBetween(left, right)) };
  }, [was, is]);
  function draw(row: Pair | number): JSX.Element {
    if (typeof row === "number")
      return <div class="fold">{row === 1 ? t("1 same line") : t("{n} same lines", { n: count(row) })}</div>;
    const [old, fresh] = [
      { index: row.was, line: left[row.was ?? -1] },
      { index: row.is, line: right[row.is ?? -1] },
    ];
    const [oldCells, freshCells] = [
      cells(old, fresh, row.same ? "same" : "removed"),
      cells(fresh, old, row.same ? "same" : "added"),
    ];
    if (!isStacked && !isPhone.value) return <div class="diff-line both">{[oldCells, freshCells]}</div>;
    return (
      <>
        {!row.same && old.line !== undefined && <div class="diff-line">{oldCells}</div>}
        {fresh.line !== undefined && <div class="diff-line">{freshCells}</div>}
      </>
    );
  }
  if (rows.every((row) => typeof row === "number"))
    return <p class="note">{t("The values differ only in what is not shown, such as blanks or the ends of lines.")}</p>;
  return (
    <div class="code">
      {rows.slice(0, rowsMax).map(draw)}
      {rows.length > rowsMax && (
        <div class="fold">
          <button type="button" class="link" onClick={() => setRowsMax(rowsMax * 4)}>
            {t("Show more of the {n} other lines", { n: count(rows.length - rowsMax) })}
          </button>
        </div>
      )}
    </div>
  );
}

/** ItemDifference shows how the value and the access list differ. An item is undefined where it does not exist. */
function ItemDifference({ was, is, isStacked }: { was?: Item; is?: Item; isStacked?: boolean }): JSX.Element {
  const [wasText, isText] = useMemo(() => [readableText(was), readableText(is)], [was, is]);
  if (was?.denied || is?.denied) return <p class="note">{t("You may not read this.")}</p>;
  const valueDiffers = was && is ? !isSameValue(was, is) : !!(was?.size || is?.size);
  return (
    <>
      {valueDiffers &&
        (wasText === undefined || isText === undefined ? (
          <p class="note">
            {t("Binary value: {was} → {is}", { was: was ? size(was.size) : "–", is: is ? size(is.size) : "–" })}
          </p>
        ) : (
          <TextDifference was={wasText} is={isText} isStacked={isStacked} />
        ))}
      {was && is && !valueDiffers && was.sequence !== is.sequence && (
        <p class="note">
          {t("Sequence counter: {was} → {is}", { was: count(was.sequence ?? 0), is: count(is.sequence ?? 0) })}
        </p>
      )}
      {was && is && accessText(was.acl) !== accessText(is.acl) && (
        <>
          <div class="fold">{t("ACL")}</div>
          <TextDifference was={accessText(was.acl)} is={accessText(is.acl)} isStacked={isStacked} />
        </>
      )}
    </>
  );
}

/** whatText says what a change or a difference has done. */
export function whatText(what: string): string {
  return word(
    { create: "created", delete: "removed", set: "changed", access: "access", counter: "changed" }[what] ?? what,
  );
}

/** Differences shows the differences at and below a name. */
export function Differences({
  top,
  all,
  isStacked,
}: {
  top: Name;
  all: Difference[];
  isStacked?: boolean;
}): JSX.Element {
  return (
    <>
      {all.map(({ name, what, was, is }) => (
        <div key={name} class="difference">
          {(all.length > 1 || name !== top || what === "create" || what === "delete") && (
            <h3>
              <NameLink name={name} shown={name === top ? lastPartOf(name) : relativeTo(top, name)} />
              <span class="dim">{whatText(what)}</span>
            </h3>
          )}
          <ItemDifference was={was} is={is} isStacked={isStacked} />
        </div>
      ))}
    </>
  );
}

/** firstDifferenceOf returns the first difference, such as "timeout: 5s → 3s", and the number of changed lines. */
export function firstDifferenceOf(was: Item, is: Item): { text: string; lines: number } {
  const [wasText, isText] = [readableText(was), readableText(is)];
  if (wasText === undefined || isText === undefined) return { text: `${size(was.size)} → ${size(is.size)}`, lines: 0 };
  const [left, right] = [linesOf(wasText), linesOf(isText)];
  const changed = pairsBetween(left, right).filter((pair) => !pair.same);
  const texts = changed.map((pair) =>
    [left[pair.was ?? -1], right[pair.is ?? -1]].map((line) => line?.trim().replace(/,$/, "").slice(0, 200)),
  );
  const [old, fresh] = texts.find(([a, b]) => a !== b && /[\p{L}\d]/u.test(`${a ?? ""}${b ?? ""}`)) ?? [];
  const key = /^"?[\w.-]+"?\s*[:=]\s*/.exec(old ?? "")?.[0] ?? "";
  let text = isSameValue(was, is) ? t("the same value") : "";
  if (old !== undefined && fresh !== undefined)
    text = `${old} → ${fresh.startsWith(key) ? fresh.slice(key.length) : fresh}`;
  else if (old ?? fresh) text = fresh === undefined ? `− ${old}` : `+ ${fresh}`;
  return { text: visible(text), lines: changed.length };
}

/** summaryOf returns the result of firstDifferenceOf as one text. */
export function summaryOf(was: Item, is: Item): string {
  const { text, lines } = firstDifferenceOf(was, is);
  return lines > 1 ? t("{first} (changed lines: {n})", { first: text, n: count(lines) }) : text;
}

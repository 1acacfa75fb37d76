// Names of items, and other texts of users.
import type { ComponentChild, JSX } from "preact";
import type { Name } from "../api/types";
import { visible } from "../lib/names";
import { link, type Parameters } from "../lib/route";

/** inOrder keeps the parts of a path from left to right, even if they are written from right to left. */
export function inOrder(text: string): ComponentChild {
  const shown = visible(text);
  return /^[ -~]*$/.test(shown) ? shown : shown.split(/(\/)/).map((part) => (part === "/" ? part : <bdi>{part}</bdi>));
}

/** ShortName shows a name in one line. If it is too long, its beginning is cut, because the end tells more. */
export function ShortName({ name, dimmed = 0 }: { name: string; dimmed?: number }): JSX.Element {
  return (
    <span class="short-name">
      <bdi dir="ltr">
        {dimmed > 0 && <span class="dim">{inOrder(name.slice(0, dimmed))}</span>}
        {inOrder(name.slice(dimmed))}
      </bdi>
    </span>
  );
}

/** FullName shows all of a name, in a sentence or a heading. */
export function FullName({ name }: { name: Name }): JSX.Element {
  return (
    <bdi class="full-name" dir="ltr">
      {inOrder(name)}
    </bdi>
  );
}

interface NameLinkProps {
  name: Name;
  /** shown is the text, if that is not the whole name. */
  shown?: string;
  parameters?: Parameters;
}

/** NameLink leads to an item. */
export function NameLink({ name, shown = name, parameters }: NameLinkProps): JSX.Element {
  return (
    <a class="name-link" href={link("data", name, parameters)} title={visible(name)}>
      <ShortName name={shown} />
    </a>
  );
}

/** Marked shows a text, and marks the first place that has the wanted one in any case. */
export function Marked({ text, wanted }: { text: string; wanted: string }): JSX.Element {
  const at = text.toLowerCase().indexOf(wanted.toLowerCase());
  if (at < 0) return <>{visible(text)}</>;
  return (
    <>
      {at > 60 ? "…" + visible(text.slice(at - 30, at)) : visible(text.slice(0, at))}
      <mark>{visible(text.slice(at, at + wanted.length))}</mark>
      {visible(text.slice(at + wanted.length))}
    </>
  );
}

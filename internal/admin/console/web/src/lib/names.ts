// Names of items, as the API has them: /a/b for a znode, key:a/b or hex:00ff for a key.
import type { Name } from "../api/types";

export function isZnode(name: Name): boolean {
  return name.startsWith("/");
}

export function isName(text: string): boolean {
  return /^(\/|key:|hex:)/.test(text);
}

/** topOf returns the name below which all items of the same kind are. */
export function topOf(name: Name): Name {
  return isZnode(name) ? "/" : "key:";
}

/** parentOf returns the parent of a znode, or the folder of a key. A top is its own parent. */
export function parentOf(name: Name): Name {
  if (isZnode(name)) return name.slice(0, name.lastIndexOf("/")) || "/";
  return name.slice(0, name.lastIndexOf("/", name.length - 2) + 1) || "key:";
}

/** branchesAbove is ancestorsOf for a list by levels. There, slashes at the beginning of a level are part of its name. */
export function branchesAbove(name: Name): Name[] {
  return ancestorsOf(name).filter((one) => !/^key:(.*\/)?\/$/s.test(one));
}

/** ancestorsOf returns the names above a name, the top first. */
export function ancestorsOf(name: Name): Name[] {
  const all: Name[] = [];
  for (let one = name; one !== topOf(name); one = parentOf(one)) all.push(parentOf(one));
  return all.reverse();
}

/** prefixOf returns the text with which the names below a name begin. */
export function prefixOf(name: Name): string {
  if (name.startsWith("hex:")) return name.endsWith("2f") ? name : name + "2f";
  return name.endsWith("/") || name === "key:" ? name : name + "/";
}

/** lastPartOf returns a name without that of its parent. */
export function lastPartOf(name: Name): string {
  return name === topOf(name) ? name : relativeTo(parentOf(name), name);
}

/** relativeTo returns the part of a name that is below another one. */
export function relativeTo(top: Name, name: Name): string {
  return name.startsWith(prefixOf(top)) && name !== top ? name.slice(prefixOf(top).length) : name;
}

/** commonAncestor returns the lowest name at or above both names. */
export function commonAncestor(a: Name, b: Name): Name {
  let one = a;
  while (one !== b && one !== topOf(a) && !b.startsWith(prefixOf(one))) one = parentOf(one);
  return one;
}

/** shellWord quotes a text for bash, zsh and fish, if it needs that. */
export function shellWord(text: string): string {
  return /^(?![=%])[\w/:.@%+=,-]+$/.test(text) ? text : "'" + text.replace(/['\\]/g, "'\\$&'") + "'";
}

const invisible = /[\0-\x08\x0a-\x1f\x7f-\x9f\xad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff]/g;

/** visible shows the characters that would be unseen, or would reorder the text around them, by their numbers. */
export function visible(text: string): string {
  return text.replace(invisible, (c) => `⟨U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}⟩`);
}

/** authorOf splits an author of a change, such as "digest:ann from 10.0.0.7". Without a name, who is the address. */
export function authorOf(by = ""): { who: string; address: string } {
  const cut = by.lastIndexOf(" from ");
  if (cut < 0) return { who: visible(by), address: "" };
  return { who: visible(by.slice(0, cut).replace(/(^|, )(digest|sasl):/g, "$1")), address: by.slice(cut + 6) };
}

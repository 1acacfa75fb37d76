// The address after the #: /VIEW/NAME?PARAMETERS. Everything that can be seen has an address.
import { computed, signal } from "@preact/signals";
import type { Name } from "../api/types";
import { isZnode } from "./names";

export const views = ["cluster", "data", "changes", "sessions", "locks", "services"] as const;
export type View = (typeof views)[number];

export type Parameters = Record<string, string | undefined>;

export interface Route {
  view: View;
  /** name is that of a znode or key, or empty. */
  name: Name;
  parameters: Parameters;
}

function parse(hash: string): Route {
  const [, word, rest = "", query = ""] = /^#\/([a-z]+)([^?]*)\??(.*)$/.exec(hash) ?? [];
  let name = rest;
  try {
    name = decodeURIComponent(rest);
  } catch {
    // The address was typed, and has a % of its own.
  }
  return {
    view: views.find((view) => view === word) ?? "cluster",
    name: /^\/(key|hex):/.test(rest) ? name.slice(1) : name,
    parameters: Object.fromEntries(new URLSearchParams(query)),
  };
}

export const route = signal(parse(location.hash));

/** moment is the moment that the console shows, in a form of lib/moment.ts. It is undefined for now. */
export const moment = computed(() => route.value.parameters.at || undefined);

export function listenToAddress(): void {
  addEventListener("hashchange", () => (route.value = parse(location.hash)));
}

function pathOf(name: Name): string {
  const encoded = encodeURIComponent(name).replaceAll("%2F", "/");
  // The colon of the znode /key:a stays encoded, so that it is not taken for the key a.
  return name === "" || isZnode(name) ? encoded : "/" + encoded.replace("%3A", ":");
}

/** link returns the address of a view. It keeps the moment, unless the parameters have "at". */
export function link(view: View, name: Name = "", parameters: Parameters = {}): string {
  const given = Object.entries({ at: moment.value, ...parameters }).filter((p): p is [string, string] => !!p[1]);
  const query = new URLSearchParams(given).toString().replaceAll("%3A", ":").replaceAll("%2F", "/");
  return "#/" + view + pathOf(name) + (query && "?" + query);
}

/** linkHere returns the present address with some parameters changed. undefined removes one. */
export function linkHere(changed: Parameters): string {
  const { view, name, parameters } = route.value;
  return link(view, name, { ...parameters, ...changed });
}

export function go(address: string): void {
  location.hash = address;
  route.value = parse(location.hash);
}

/** goInPlace goes to an address without an entry in the browser's history. It is for small steps, such as rows. */
export function goInPlace(address: string): void {
  history.replaceState(null, "", address);
  route.value = parse(location.hash);
}

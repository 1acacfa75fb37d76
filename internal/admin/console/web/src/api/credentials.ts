// Who the user is. The token stays in this tab, and passwords in its memory. There is no cookie.
import { signal } from "@preact/signals";
import { stored } from "../lib/preferences";
import type { Caller } from "./types";

/** token has the path in its name, because a proxy may serve several clusters. */
export const token = stored<string>("token" + location.pathname, "", "sessionStorage");
/** zooKeeperUser is name:password for access lists, as with addauth. It may be empty. */
export const zooKeeperUser = signal("");
export const caller = signal<Caller>();
/** mayMonitor reports whether the user may see the health of the cluster. Older members send only manages. */
export const mayMonitor = (): boolean => !!(caller.value?.monitors || caller.value?.manages);
/** needsLogin says that a member has refused the token, or the lack of one. */
export const needsLogin = signal(false);

/** relayKey is the key of okapi console, which puts it into the address. Other tabs of its port need it too. */
const relayKey = stored<string>("relay-key", "");

/** takeRelayKey moves the key out of the address. It reports whether there was one. */
export function takeRelayKey(): boolean {
  const given = /^#key=(\w+)$/.exec(location.hash)?.[1];
  if (!given) return false;
  relayKey.value = given;
  history.replaceState(null, "", "#/cluster");
  return true;
}

/** asBytes returns a text whose characters are the bytes of UTF-8. A header can have no others. */
function asBytes(text: string): string {
  return String.fromCharCode(...new TextEncoder().encode(text));
}

export function credentialHeaders(isRelay: boolean): Headers {
  // With this header, a member does not make the browser show its own dialog for passwords.
  const headers = new Headers({ "X-Requested-With": "console" });
  const bearer = isRelay ? relayKey.value : token.value;
  if (bearer) headers.set("Authorization", "Bearer " + bearer);
  if (zooKeeperUser.value) headers.set("Okapi-Zookeeper-Auth", asBytes("digest " + zooKeeperUser.value));
  return headers;
}

const cleanups: (() => unknown)[] = [];

/** onNewUser registers what drops the data of one user, when another one logs in at the same tab. */
export function onNewUser(cleanup: () => unknown): void {
  cleanups.push(cleanup);
}

export function forgetUser(): void {
  caller.value = undefined;
  zooKeeperUser.value = "";
  for (const cleanup of cleanups) cleanup();
}

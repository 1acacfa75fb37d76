// Sessions of ZooKeeper clients, and the locks that they hold.
import { askEach } from "./cluster";
import { settings } from "./connection";
import { list } from "./request";
import type { Lock, Session } from "./types";

/** loadSessions returns all sessions. Only the member to which a client is connected knows its connection. */
export async function loadSessions(stop: AbortSignal): Promise<Session[]> {
  const [all, connected] = await Promise.all([
    list<Session>({ path: "sessions", query: { names: 3 }, stop }),
    settings.value?.foreign ? [] : askEach<Session>({ path: "sessions", query: { here: true }, stop }),
  ]);
  const connections = new Map(connected.map((session) => [session.id, session.connection]));
  return all.map((session) => ({ ...session, connection: connections.get(session.id) ?? session.connection }));
}

export function loadLocks(stop: AbortSignal): Promise<Lock[]> {
  return list<Lock>({ path: "locks", stop });
}

/** ownerOf returns the id of a session or lease in the form that items have: without 0x and zeros at its beginning. */
export function ownerOf(id: string): string {
  return id.replace(/^(0x)?0*/, "");
}

/** isSilent reports whether a session or lease has used more than 60 % of its time without a sign of life. */
export function isSilent(leftMS: number | undefined, wholeMS: number): boolean {
  return leftMS !== undefined && leftMS < 0.4 * wholeMS;
}

export function leftOf(session: Session): number | undefined {
  return session.heard_ms === undefined ? undefined : Math.max(0, session.timeout_ms - session.heard_ms);
}

/** hostOf returns the address of a session's client without the port. */
export function hostOf(session: Session | undefined): string {
  return session?.connection?.address.replace(/:\d+$/, "") ?? "";
}

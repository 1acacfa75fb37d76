// Which member the page uses. It asks that member every few seconds whether it is there, and else goes to another one.
import { batch, computed, signal } from "@preact/signals";
import { shellWord } from "../lib/names";
import { sleep, within } from "../lib/timing";
import type { ConsoleMember, Settings } from "./types";

/** Server is a member to which the page can send requests, or the relay of okapi console. */
export interface Server {
  name: string;
  /** base is the beginning of its URLs. */
  base: string;
}

export interface Connection {
  server: Server;
  /** stop is aborted when the page leaves this server. */
  stop: AbortController;
}

/** home is the server from which the page was loaded. Behind a proxy, it may have a path. */
const home = location.origin + location.pathname.replace(/\/console\/$/, "");

/** settings are those that the page got when it was loaded. Its Content-Security-Policy allows only their members. */
export const settings = signal<Settings>();
export const connection = signal<Connection>({
  server: { name: location.host, base: home },
  stop: new AbortController(),
});
export const hasLeader = signal(true);
/** roundTripMS is how long the member took to answer. It is undefined while no member answers. */
export const roundTripMS = signal<number | undefined>(0);
/** lost is the member that the page has left, while that does not answer or has no leader. */
export const lost = signal<Server>();
/** generation grows when everything has to be loaded again. */
export const generation = signal(0);

export const clusterName = computed(() => settings.value?.name || location.host);

export function loadAgain(): void {
  generation.value++;
}

export function serverOf(member: ConsoleMember): Server {
  return { name: member.name, base: member.id === settings.value?.self ? home : member.url };
}

export function servers(): Server[] {
  const all = (settings.value?.members ?? []).map(serverOf).filter((server) => server.base);
  return all.length > 0 ? all : [connection.value.server];
}

const answerMS = 2500;
const heartbeatMS = 2000;

interface Answer {
  server: Server;
  settings: Settings;
  tookMS: number;
}

/** verified has the bases of the servers that have last shown the id of this cluster. */
const verified = new Set([home]);

/** probe returns the answer of a server, or undefined if there is none from this cluster. It sends no token. */
async function probe(server: Server): Promise<Answer | undefined> {
  const began = performance.now();
  try {
    const response = await fetch(server.base + "/console/settings.json", {
      signal: within(answerMS),
      credentials: "include",
    });
    const said = (await response.json()) as Settings;
    // A member that waits for the others at its first start knows no id yet.
    const known = settings.value?.cluster;
    if (said.cluster && (known === undefined || known === said.cluster || (known === "0" && server.base === home))) {
      verified.add(server.base);
      return { server, settings: said, tookMS: performance.now() - began };
    }
  } catch {
    // It does not answer.
  }
  verified.delete(server.base);
  return undefined;
}

/** isOfCluster reports whether a server is of this cluster. Through a tunnel, a member's URL may lead elsewhere. */
export async function isOfCluster(server: Server): Promise<boolean> {
  return verified.has(server.base) || (server.base !== "" && !!(await probe(server)));
}

/** bestOther returns the first of the other members that has a leader, or else any that answers. */
async function bestOther(present: Server): Promise<Answer | undefined> {
  const answers = servers()
    .filter((server) => server.base !== present.base)
    .map(probe);
  const withLeader = answers.map(async (answer) => ((await answer)?.settings.has_leader ? answer : Promise.reject()));
  return Promise.any(withLeader).catch(async () => (await Promise.all(answers)).find((answer) => answer));
}

/** use makes a server the one that the page uses. answer is undefined if no member answers. */
function use(answer: Answer | undefined): void {
  const { server: left, stop } = connection.value;
  const moves = !!answer && answer.server.base !== left.base;
  batch(() => {
    const returns = !!answer && (roundTripMS.value === undefined || hasLeader.value !== answer.settings.has_leader);
    if (answer && (!settings.value || settings.value.cluster === "0")) settings.value = answer.settings;
    // While no other member answers, requests go on waiting: the member may only be slow.
    if (moves) {
      stop.abort();
      connection.value = { server: answer.server, stop: new AbortController() };
      lost.value = left;
    }
    if (moves || returns) loadAgain();
    if (answer) hasLeader.value = answer.settings.has_leader;
    roundTripMS.value = answer?.tookMS;
  });
}

async function chooseServer(): Promise<void> {
  const present = connection.value.server;
  const own = await probe(present);
  if (own?.settings.has_leader) return use(own);
  const other = await bestOther(present);
  use(other?.settings.has_leader ? other : (own ?? other));
}

let choosing: Promise<void> | undefined;

/** checkConnection looks whether the member answers, and goes to another one if it does not. */
export function checkConnection(): Promise<void> {
  return (choosing ??= chooseServer().finally(() => (choosing = undefined)));
}

/** connect keeps the page connected as long as it is open. */
export async function connect(): Promise<never> {
  for (;;) {
    await checkConnection();
    const left = lost.value;
    if (left) void probe(left).then((answer) => answer?.settings.has_leader && (lost.value = undefined));
    await sleep(heartbeatMS);
  }
}

/** memberName returns the name of the member that the page uses. */
export function memberName(server: Server = connection.value.server): string {
  return servers().find((one) => one.base === server.base)?.name ?? server.name;
}

/** clusterFlags returns the flags that select this cluster in a command of okapi, each after a blank. */
export function clusterFlags(): string {
  if (settings.value?.relay) return settings.value.flags ?? "";
  const { base } = connection.value.server;
  return /^http:\/\/(127\.0\.0\.1|localhost):2379$/.test(base) ? "" : " --endpoints=" + shellWord(base);
}

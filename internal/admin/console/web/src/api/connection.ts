// The page talks only to the address from which it was loaded. It asks there every few seconds whether a member answers.
import { batch, computed, signal } from "@preact/signals";
import { shellWord } from "../lib/names";
import { sleep, within } from "../lib/timing";
import type { Settings } from "./types";

/** home is the beginning of all URLs. Behind a proxy, it may have a path. */
export const home = location.origin + location.pathname.replace(/\/console\/$/, "");

/** settings are those that the page got when it was loaded. */
export const settings = signal<Settings>();
/** memberName is the member that has answered last. Behind a load balancer, it changes. */
export const memberName = signal(location.host);
export const hasLeader = signal(true);
/** roundTripMS is how long the member took to answer. It is undefined while no member answers. */
export const roundTripMS = signal<number | undefined>(0);
/** isOtherCluster says that the address leads to another cluster now, as a tunnel may. Nothing is sent there. */
export const isOtherCluster = signal(false);
/** generation grows when everything has to be loaded again. */
export const generation = signal(0);

export const clusterName = computed(() => settings.value?.name || location.host);

export function loadAgain(): void {
  generation.value++;
}

const answerMS = 2500;
const heartbeatMS = 2000;

/** probe returns the present settings, or undefined if there is no answer. It sends no token. */
async function probe(): Promise<Settings | undefined> {
  try {
    const said = (await (
      await fetch(home + "/console/settings.json", { signal: within(answerMS) })
    ).json()) as Settings;
    return said.cluster ? said : undefined;
  } catch {
    return undefined;
  }
}

async function check(): Promise<void> {
  const began = performance.now();
  const said = (await probe()) ?? (await probe()); // A load balancer may have chosen a member that hangs.
  batch(() => {
    // A member that waits for the others at its first start knows no id yet.
    if (said && (!settings.value || (settings.value.cluster === "0" && !said.relay))) settings.value = said;
    if (said && said.cluster !== "0") isOtherCluster.value = said.cluster !== settings.value!.cluster;
    if (!said || isOtherCluster.value) return void (roundTripMS.value = undefined);
    if (roundTripMS.value === undefined || hasLeader.value !== said.has_leader) loadAgain();
    memberName.value = said.members?.find((member) => member.id === said.self)?.name || location.host;
    hasLeader.value = said.has_leader;
    roundTripMS.value = performance.now() - began;
  });
}

let checking: Promise<void> | undefined;

/** checkConnection looks whether a member answers. */
export function checkConnection(): Promise<void> {
  return (checking ??= check().finally(() => (checking = undefined)));
}

/** connect keeps the page connected as long as it is open. */
export async function connect(): Promise<never> {
  for (;;) {
    await checkConnection();
    await sleep(heartbeatMS);
  }
}

/** clusterFlags returns the flags that select this cluster in a command of okapi, each after a blank. */
export function clusterFlags(): string {
  if (settings.value?.relay) return settings.value.flags ?? "";
  return /^http:\/\/(127\.0\.0\.1|localhost):2379$/.test(home) ? "" : " --endpoints=" + shellWord(home);
}

// The status of the cluster. The page asks each member, as okapi status does.
import { computed, signal } from "@preact/signals";
import { within } from "../lib/timing";
import { clusterFlags } from "./connection";
import { onNewUser } from "./credentials";
import { asFailure } from "./failure";
import { ask, list, type Request } from "./request";
import type { ClusterStatus, Health, Member, MemberStatus, Status, StatusAnswer, Time } from "./types";

export interface MemberReport extends Member {
  /** status and time are missing if the member has not answered. */
  status?: MemberStatus;
  time?: Time;
}

export interface ClusterReport {
  cluster: ClusterStatus;
  members: MemberReport[];
  health: Health;
}

/** report is the last report. It is undefined for users who may not see it. */
export const report = signal<ClusterReport>();

onNewUser(() => (report.value = undefined));

export const leader = computed(() => report.value?.members.find((m) => m.id === report.value?.cluster.leader));

const statusMS = 1500;

async function askStatus(member: Member, stop: AbortSignal): Promise<StatusAnswer> {
  const url = member.client_urls?.[0] ?? "";
  try {
    return { url, status: await ask<Status>({ path: "status", member, stop: within(statusMS, stop) }) };
  } catch (error) {
    const failure = asFailure(error);
    return { url, error: failure.code === "no-answer" ? "no answer in time" : failure.message };
  }
}

export async function loadReport(stop: AbortSignal): Promise<ClusterReport> {
  const own = await ask<Status>({ path: "status", stop });
  const known = (own.cluster.members ?? []).filter(
    (member) => member.client_urls?.length || member.id === own.member.id,
  );
  const answers = await Promise.all(
    known.map((m) => (m.id === own.member.id ? { url: m.client_urls?.[0] ?? "", status: own } : askStatus(m, stop))),
  );
  if (!known.some((member) => member.id === own.member.id)) answers.push({ url: "", status: own });
  const statuses = answers.flatMap((answer) => answer.status ?? []);
  const { cluster } = statuses.find((status) => status.cluster.leader === status.member.id) ?? own;
  const members = (cluster.members ?? []).map((member): MemberReport => {
    const answer = statuses.find((status) => status.member.id === member.id);
    return { ...member, status: answer?.member, time: answer?.time };
  });
  members.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  return {
    cluster,
    members,
    health: await ask<Health>({ path: "findings", body: { answers, flags: clusterFlags() }, stop }),
  };
}

/** fromEach calls send for each member that has sent its status, and returns the answers that come. */
async function fromEach<T>(send: (member: Member) => Promise<T>): Promise<T[]> {
  const answering = report.peek()?.members.filter((member) => member.status) ?? [];
  const answers = await Promise.allSettled(answering.map(send));
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
}

/** askEach sends a request to each member that answers. */
export function askEach<T>(request: Request): Promise<T[]> {
  return fromEach((member) => ask<T>({ ...request, member }));
}

/** listEach is askEach for lists. It joins them. */
export async function listEach<T>(request: Request): Promise<T[]> {
  return (await fromEach((member) => list<T>({ ...request, member }))).flat();
}

/** answeringKey changes when other members answer. It is for useLoad. */
export const answeringKey = computed(() =>
  report.value?.members
    .filter((member) => member.status)
    .map((member) => member.id)
    .join(),
);

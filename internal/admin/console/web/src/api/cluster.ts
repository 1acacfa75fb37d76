// The status of the cluster. Any member gathers it from the others.
import { computed, signal } from "@preact/signals";
import { within } from "../lib/timing";
import { clusterFlags } from "./connection";
import { onNewUser } from "./credentials";
import { ask, type Request } from "./request";
import type { ClusterStatus, Health, Member, MemberAnswer, MemberStatus, Status, StatusAnswer, Time } from "./types";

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

/** gatherMS is longer than a member waits for the others. */
export const gatherMS = 7000;

function askAll(request: Request): Promise<MemberAnswer[]> {
  return ask<MemberAnswer[]>({ ...request, member: "all", stop: within(gatherMS, request.stop) });
}

export async function loadReport(stop: AbortSignal): Promise<ClusterReport> {
  const answers = (await askAll({ path: "status", stop })).map(({ id, values, error }): StatusAnswer => ({
    url: id,
    member: id,
    status: values?.[0] as Status | undefined,
    error,
  }));
  const health = await ask<Health>({
    path: "findings",
    body: { answers, flags: clusterFlags() },
    stop: within(gatherMS, stop),
  });
  const statuses = answers.flatMap((answer) => answer.status ?? []).sort((a, b) => b.member.applied - a.member.applied);
  const { cluster } = statuses.find((status) => status.cluster.leader === status.member.id) ?? statuses[0]!;
  const members = (cluster.members ?? []).map((member): MemberReport => {
    const answer = statuses.find((status) => status.member.id === member.id);
    return { ...member, status: answer?.member, time: answer?.time };
  });
  members.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  return { cluster, members, health };
}

/** askEach returns the values of all members that answer a request. */
export async function askEach<T>(request: Request): Promise<T[]> {
  return (await askAll(request)).flatMap((answer) => (answer.values ?? []) as T[]);
}

/** answeringKey changes when other members answer. It is for useLoad. */
export const answeringKey = computed(() =>
  report.value?.members
    .filter((member) => member.status)
    .map((member) => member.id)
    .join(),
);

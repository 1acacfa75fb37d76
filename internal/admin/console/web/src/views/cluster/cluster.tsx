// The view of the cluster: first what is wrong and what helps, then the members and the last hour.
import type { ComponentChild, JSX } from "preact";
import { leader, type ClusterReport } from "../../api/cluster";
import { settings } from "../../api/connection";
import { caller } from "../../api/credentials";
import type { Failure } from "../../api/failure";
import type { Finding } from "../../api/types";
import { count, msOf, size, when } from "../../lib/format";
import { visible } from "../../lib/names";
import { copy, useCommand } from "../../parts/command";
import { Facts, Section } from "../../parts/controls";
import { openDialog } from "../../parts/dialog";
import { findingText, t, tx } from "../../texts/texts";
import { Busiest } from "./busiest";
import { followed, FollowHeadline, FollowSections } from "./follow";
import { BackupDialog, Members } from "./members";
import { TimelineSections } from "./timeline";

/** advice shows what to do about a finding. A click copies a command in it. */
function advice(finding: Finding): ComponentChild[] {
  const parts: ComponentChild[] = [];
  let rest = findingText(finding.do);
  for (const command of finding.commands ?? []) {
    const at = rest.indexOf(command);
    if (at < 0) continue;
    parts.push(
      visible(rest.slice(0, at)),
      <button class="inline-command" title={t("Copy the command")} onClick={() => copy(command)}>
        {visible(command)}
      </button>,
    );
    rest = rest.slice(at + command.length);
  }
  return [...parts, visible(rest)];
}

function Healthy({ report }: { report: ClusterReport }): JSX.Element {
  const voters = report.members.filter((member) => member.role === "voter").length;
  const values = {
    n: report.members.length,
    leader: <b>{visible(leader.value?.name ?? "–")}</b>,
    spare: Math.floor((voters - 1) / 2),
  };
  return (
    <div class="headline healthy">
      <h2>{t("All is well.")}</h2>
      <p>
        {values.n === 1
          ? tx("{leader} is the only member.", values)
          : tx("{n} members run, and {leader} leads. Voters that may fail without harm: {spare}.", values)}
      </p>
    </div>
  );
}

function Findings({ report }: { report: ClusterReport }): JSX.Element {
  const all = report.health.findings ?? [];
  const first = report.health.healthy ? undefined : all[0];
  const others = first ? all.slice(1) : all;
  const source = followed.value.find((one) => one.phase);
  const [, sentence, more] = /^(.+?(?:\.(?= |$)|。|$))(.*)$/s.exec(visible(findingText(first?.what ?? ""))) ?? [];
  return (
    <>
      {first && (
        <div class={`headline ${first.severity}`}>
          <h2>{sentence}</h2>
          <p>
            {more} {advice(first)}
          </p>
        </div>
      )}
      {!first && (source ? <FollowHeadline source={source} /> : <Healthy report={report} />)}
      {others.length > 0 && (
        <ul class="findings" aria-label={t("What needs attention")}>
          {others.map((finding) => (
            <li>
              <span class={finding.severity === "critical" ? "bad" : undefined}>
                {visible(findingText(finding.what))}
              </span>{" "}
              <span class="dim">{advice(finding)}</span>
            </li>
          ))}
        </ul>
      )}
    </>
  );
}

function Storage({ report: { cluster, members } }: { report: ClusterReport }): JSX.Element {
  const foreign = settings.value?.foreign;
  const statuses = members.flatMap((member) => member.status ?? []);
  const latest = (times: (string | undefined)[]): number => Math.max(0, ...times.map((time) => msOf(time ?? 0)));
  const [since, backup] = [
    latest(statuses.map((s) => s.disk.history_since)),
    latest(statuses.map((s) => s.last_backup)),
  ];
  const isComplete = members.every((member) => member.status && !member.status.incomplete);
  const sessions = foreign && !isComplete ? t("unknown") : count(cluster.sessions);
  function amount(items: number, kind: string): string {
    const quota = cluster.quotas?.find((one) => one.for === kind);
    const bytes =
      quota &&
      (quota.max > 0 ? t("{used} of {max}", { used: size(quota.used), max: size(quota.max) }) : size(quota.used));
    return [items >= 0 && count(items), bytes].filter((text) => text).join(" · ") || t("unknown");
  }
  return (
    <Section title={t("Storage")}>
      <Facts
        facts={[
          [t("Znodes"), foreign !== "etcd" && amount(cluster.znodes || -1, "znodes")],
          [t("Keys"), foreign !== "zookeeper" && amount(cluster.keys, "keys")],
          [t("Sessions"), foreign !== "etcd" && sessions],
          [t("etcd leases"), foreign !== "zookeeper" && count(cluster.leases)],
          [t("History goes back to"), since > 0 && when(since)],
          [
            t("Last backup"),
            !foreign && (backup > 0 ? when(backup) : isComplete ? t("none since the start") : t("unknown")),
          ],
        ]}
      />
      {!foreign && caller.value?.manages && (
        <button class="button save-backup" onClick={() => openDialog(<BackupDialog />)}>
          {t("Save a backup…")}
        </button>
      )}
    </Section>
  );
}

function Unknown({ failure }: { failure: Failure }): JSX.Element {
  return (
    <div class="headline">
      <h2>{t("The state of the cluster is unknown.")}</h2>
      <p>
        {failure.message} {t("The figures below are old.")}
      </p>
    </div>
  );
}

/** ClusterView shows the last report. failure says why there is no newer one. */
export function ClusterView({ report, failure }: { report: ClusterReport; failure?: Failure }): JSX.Element {
  const isFollowing = followed.value.some((source) => source.phase);
  useCommand(isFollowing ? "follow status" : "status --watch");
  const isOkapi = !settings.value?.foreign;
  return (
    <div class="page">
      {failure ? <Unknown failure={failure} /> : <Findings report={report} />}
      {isOkapi && <FollowSections />}
      <Members report={report} />
      <div class="columns">
        <div>
          {isOkapi ? (
            <TimelineSections report={report} />
          ) : (
            <Section title={t("The last hour")}>
              <p class="dim">
                {t("This server keeps no rates. An okapi that follows it does: see okapi follow --help.")}
              </p>
            </Section>
          )}
        </div>
        <div>
          {isOkapi && <Busiest />}
          <Storage report={report} />
        </div>
      </div>
    </div>
  );
}

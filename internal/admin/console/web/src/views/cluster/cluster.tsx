// The view of the cluster: first what is wrong and what helps, then the members and the last hour.
import type { ComponentChild, JSX } from "preact";
import { answeringKey, askEach, leader, type ClusterReport } from "../../api/cluster";
import { settings } from "../../api/connection";
import type { Finding, Traffic } from "../../api/types";
import { count, measure, msOf, size, when } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { isName, visible } from "../../lib/names";
import { within } from "../../lib/timing";
import { copy, useCommand } from "../../parts/command";
import { Facts, Section } from "../../parts/controls";
import { NameLink } from "../../parts/name";
import { findingText, t, tx } from "../../texts/texts";
import { followed, FollowHeadline, FollowSections } from "./follow";
import { Members } from "./members";
import { Plots } from "./plots";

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
    <div class="headline">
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

/** loadBusiest returns the names with the most requests a second, at all members together. */
async function loadBusiest(stop: AbortSignal): Promise<[string, number][]> {
  const rates = new Map<string, number>();
  for (const { names, seconds } of await askEach<Traffic>({
    path: "traffic",
    query: { for: "1s" },
    stop: within(4000, stop),
  })) {
    for (const { name, count } of names ?? [])
      if (isName(name)) rates.set(name, (rates.get(name) ?? 0) + count / seconds);
  }
  return [...rates].sort((a, b) => b[1] - a[1]).slice(0, 4);
}

function Busiest(): JSX.Element {
  const { data } = useLoad("busiest", loadBusiest, { everyMS: 2000, version: answeringKey.value });
  return (
    <Section title={t("Busiest now")}>
      <ul class="lines busiest">
        {data?.map(([name, rate]) => (
          <li key={name}>
            <NameLink name={name} />
            <span>
              {measure(rate)}
              <span class="dim">/s</span>
            </span>
          </li>
        ))}
        {data?.length === 0 && <li class="dim">{t("No client has asked for an item in the last second.")}</li>}
      </ul>
    </Section>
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
  function amount(items: number, kind: string): string {
    const quota = cluster.quotas?.find((one) => one.for === kind);
    const bytes =
      quota &&
      (quota.max > 0 ? t("{used} of {max}", { used: size(quota.used), max: size(quota.max) }) : size(quota.used));
    return [items >= 0 && count(items), bytes].filter((text) => text).join(" · ");
  }
  return (
    <Section title={t("Storage")}>
      <Facts
        facts={[
          [t("Znodes"), foreign !== "etcd" && amount(cluster.znodes, "znodes")],
          [t("Keys"), foreign !== "zookeeper" && amount(cluster.keys, "keys")],
          [t("Sessions, leases"), `${count(cluster.sessions)}, ${count(cluster.leases)}`],
          [t("History goes back to"), since > 0 && when(since)],
          [t("Last backup"), !foreign && (backup > 0 ? when(backup) : t("none since the start"))],
        ]}
      />
    </Section>
  );
}

export function ClusterView({ report }: { report: ClusterReport }): JSX.Element {
  const isFollowing = followed.value.some((source) => source.phase);
  useCommand(isFollowing ? "follow status" : "status --watch");
  const isOkapi = !settings.value?.foreign;
  return (
    <div class="page">
      <Findings report={report} />
      {isOkapi && <FollowSections />}
      <Members report={report} />
      <div class="columns">
        <div>
          {isOkapi ? (
            <Plots report={report} />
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

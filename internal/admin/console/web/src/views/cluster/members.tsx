// The table of members, and what can be done with one.
import type { JSX } from "preact";
import { leader, type ClusterReport, type MemberReport } from "../../api/cluster";
import { clusterName, loadAgain, settings } from "../../api/connection";
import { caller } from "../../api/credentials";
import { ask, send } from "../../api/request";
import type { MemberStatus } from "../../api/types";
import { count, dateTime, msOf, size, span } from "../../lib/format";
import { shellWord, visible } from "../../lib/names";
import { download } from "../../lib/values";
import { Section } from "../../parts/controls";
import { Dialog, Menu, openDialog } from "../../parts/dialog";
import { Icon } from "../../parts/icon";
import { toast } from "../../parts/toast";
import { t, word } from "../../texts/texts";

function nameOf(member: MemberReport): string {
  return visible(member.name || member.peer_urls?.[0] || member.id);
}

function isRunning(member: MemberReport): boolean {
  return !!member.status || !!member.present;
}

function stateOf(member: MemberReport): JSX.Element {
  if (member.status)
    return member.status.waits_for ? <span class="warn">{t("waiting")}</span> : <span class="good">{t("ok")}</span>;
  if (member.present) return <span class="mid">{t("running")}</span>;
  return <span class="bad">{member.name ? t("no answer") : t("not started")}</span>;
}

function behindOf(member: MemberReport, { members }: ClusterReport): string {
  if (settings.value?.foreign && !member.status) return "–";
  const newest = Math.max(...members.map((one) => one.status?.committed ?? 0));
  const entries = member.status ? Math.max(0, newest - member.status.applied) : member.missing;
  // A ZooKeeper counts from 0 again after an election, in the upper half of the number.
  return entries === undefined || entries >= 2 ** 31 ? "–" : count(entries);
}

function clientsOf({ zookeeper_clients, etcd_clients }: MemberStatus): string {
  const kinds = [
    zookeeper_clients > 0 && `${count(zookeeper_clients)} ZooKeeper`,
    etcd_clients > 0 && `${count(etcd_clients)} etcd`,
  ];
  return kinds.filter((text) => text).join(", ") || (etcd_clients < 0 ? "–" : "0");
}

function LeaderDialog({ member }: { member: MemberReport }): JSX.Element {
  const name = nameOf(member);
  async function transfer(): Promise<void> {
    await ask({ path: "leader", body: { to: member.id }, member: leader.value?.id }).finally(loadAgain);
    toast(t("{member} leads now.", { member: name }));
  }
  return (
    <Dialog
      title={t("Make {member} the leader?", { member: name })}
      command={`member move-leader ${shellWord(name)}`}
      button={t("Move the leader of {cluster}", { cluster: clusterName.value })}
      act={transfer}
    >
      <p class="mid">{t("Writes wait for a moment. Clients stay connected.")}</p>
    </Dialog>
  );
}

export function BackupDialog(): JSX.Element {
  async function save(): Promise<void> {
    const contents = await (await send({ path: "snapshot" })).blob();
    download(`okapi-${dateTime(Date.now()).replace(/\W/g, "")}.snap`, contents);
    toast(t("The backup has {size}.", { size: size(contents.size) }));
  }
  return (
    <Dialog title={t("Save a backup?")} command="snapshot save FILE" button={t("Save the backup")} act={save}>
      <p class="mid">{t("The file has all data of the cluster, also its secrets.")}</p>
    </Dialog>
  );
}

function otherVoters(report: ClusterReport, member: MemberReport): MemberReport[] {
  return report.members.filter((one) => one.role === "voter" && one.id !== member.id);
}

function RemoveMemberDialog({ member, report }: { member: MemberReport; report: ClusterReport }): JSX.Element {
  const name = nameOf(member);
  const left = otherVoters(report, member);
  async function remove(): Promise<void> {
    await ask({ path: "members", body: { changes: [{ action: "remove", id: member.id }] } }).finally(loadAgain);
    toast(t("{member} was removed.", { member: name }));
  }
  return (
    <Dialog
      title={t("Remove {member} from the cluster?", { member: name })}
      command={`member remove ${shellWord(member.name || member.id)}`}
      button={t("Remove from {cluster}", { cluster: clusterName.value })}
      tone="danger"
      mustType={name}
      act={remove}
    >
      <p>{t("It stops, and cannot come back with its data. This cannot be undone.")}</p>
      <p class="mid">
        {t("Voters after that: {n}. Voters that may then fail without harm: {spare}.", {
          n: left.length,
          spare: left.filter(isRunning).length - Math.floor(left.length / 2) - 1,
        })}
      </p>
    </Dialog>
  );
}

function MemberMenu({ member, report }: { member: MemberReport; report: ClusterReport }): JSX.Element {
  const left = otherVoters(report, member);
  const noAnswer = !member.status && t("it does not answer");
  const noLeader = !leader.value?.status && t("no leader answers");
  const isNeeded = left.filter(isRunning).length <= left.length / 2 && t("the cluster would stop");
  return (
    <Menu
      title={nameOf(member)}
      entries={[
        member.role === "voter" &&
          member.id !== leader.value?.id && {
            text: t("Make it the leader…"),
            whyNot: noAnswer || noLeader,
            run: () => openDialog(<LeaderDialog member={member} />),
          },
        {
          text: t("Remove it from the cluster…"),
          whyNot: isNeeded,
          isDanger: true,
          run: () => openDialog(<RemoveMemberDialog member={member} report={report} />),
        },
      ]}
    />
  );
}

function MemberRow({ member, report }: { member: MemberReport; report: ClusterReport }): JSX.Element {
  const { status, time } = member;
  const [disk, memory] = [status?.disk, status?.memory];
  const hasStarted = !!status && !!time && msOf(status.started) > 0;
  return (
    <tr>
      <th scope="row">{nameOf(member)}</th>
      <td class={member.id === report.cluster.leader ? undefined : "mid"}>
        {member.id === report.cluster.leader ? t("leader") : word(member.role)}
      </td>
      <td class="member-state">{stateOf(member)}</td>
      <td class="number mid" data-label={t("Behind")}>
        {behindOf(member, report)}
      </td>
      <td class={disk?.low ? "number warn" : "number"} data-label={t("Disk free")}>
        {disk && disk.free >= 0 ? size(disk.free) : "–"}
      </td>
      <td class="number" data-label={t("Disk sync")}>
        {disk?.syncs ? (disk.latest_ms ? `${count(disk.latest_ms)} ms` : "<1 ms") : "–"}
      </td>
      <td class="number only-middle">{memory?.used ? size(memory.used) : "–"}</td>
      <td class="only-middle">{hasStarted ? span(msOf(time) - msOf(status.started)) : "–"}</td>
      <td data-label={t("Clients")}>{status ? clientsOf(status) : "–"}</td>
      <td class="mid only-middle">{visible(status?.version ?? "–")}</td>
      <td class="actions">
        {!settings.value?.foreign && caller.value?.manages && (
          <button
            class="button bare"
            aria-label={t("Actions for {member}", { member: nameOf(member) })}
            onClick={() => openDialog(<MemberMenu member={member} report={report} />)}
          >
            <Icon name="more" />
          </button>
        )}
      </td>
    </tr>
  );
}

export function Members({ report }: { report: ClusterReport }): JSX.Element {
  return (
    <Section title={t("Members")}>
      <table class="members">
        <thead>
          <tr>
            <th>{t("Name")}</th>
            <th>{t("Role")}</th>
            <th>{t("State")}</th>
            <th class="number">{t("Behind")}</th>
            <th class="number">{t("Disk free")}</th>
            <th class="number">{t("Disk sync")}</th>
            <th class="number only-middle">{t("Memory")}</th>
            <th class="only-middle">{t("Up")}</th>
            <th>{t("Clients")}</th>
            <th class="only-middle">{t("Release")}</th>
            <th>
              <span class="unseen">{t("Actions")}</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {report.members.map((member) => (
            <MemberRow key={member.id} member={member} report={report} />
          ))}
        </tbody>
      </table>
    </Section>
  );
}

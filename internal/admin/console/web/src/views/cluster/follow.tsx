// Following a ZooKeeper or an etcd, taking over from it, and going back.
import { computed } from "@preact/signals";
import type { JSX } from "preact";
import { leader, report } from "../../api/cluster";
import { clusterName, loadAgain } from "../../api/connection";
import { ask } from "../../api/request";
import type { Following, FollowingEtcd } from "../../api/types";
import { count } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { visible } from "../../lib/names";
import { CommandBox, okapi } from "../../parts/command";
import { Facts, Section } from "../../parts/controls";
import { Dialog, openDialog } from "../../parts/dialog";
import { toast } from "../../parts/toast";
import { t } from "../../texts/texts";

/** Source is a ZooKeeper or an etcd that the cluster follows, or has replaced. */
export interface Source {
  /** kind is its name in the API, and title that for people. */
  kind: "zookeeper" | "etcd";
  title: string;
  servers: string;
  /** phase is empty after the cluster has taken over. */
  phase?: string;
  state: Following & FollowingEtcd;
}

function sourcesOf(following: Following | undefined): Source[] {
  const both = [
    { kind: "zookeeper", title: "ZooKeeper", state: following },
    { kind: "etcd", title: "etcd", state: following?.etcd },
  ] as const;
  return both.flatMap(({ kind, title, state }) =>
    state && (state.phase || state.servers)
      ? [{ kind, title, state, phase: state.phase, servers: visible(state.servers?.join(", ") ?? "") }]
      : [],
  );
}

/** followed are the sources of the cluster. The leader knows most about them. */
export const followed = computed(() => {
  const members = [leader.value, ...(report.value?.members ?? [])];
  return sourcesOf(members.find((member) => member?.status)?.status?.following);
});

export function FollowHeadline({ source: { title, servers, phase, state } }: { source: Source }): JSX.Element {
  const values = { kind: title, servers, seconds: (state.behind_ms / 1000).toFixed(1) };
  const isCopied = phase === "following" && !state.catching_up;
  const writes = state.read_only ? t("Clients can only read here.") : t("What you write goes there.");
  return (
    <div class="headline follow">
      {isCopied && <h2>{t("Following a running {kind}. The copy was checked {seconds} s ago.", values)}</h2>}
      {phase === "giving back" && <h2>{t("Giving the data back to the {kind}.", values)}</h2>}
      {!isCopied && phase !== "giving back" && <h2>{t("Copying the data of a running {kind}.", values)}</h2>}
      {isCopied && (
        <p>
          {t("All data of {servers} are here. Nothing was changed there. You can read, search and compare.", values)}{" "}
          {writes}
        </p>
      )}
    </div>
  );
}

interface Check {
  isMet: boolean;
  text: string;
  detail?: string;
}

/** checksOf returns what should hold before the cluster takes over. The member checks again, and refuses if it must. */
function checksOf({ kind, phase, state }: Source): Check[] {
  const checks: (Check | false)[] = [
    phase === "following" && !state.catching_up
      ? { isMet: true, text: t("The copy is complete") }
      : { isMet: false, text: t("The copy is not complete yet") },
    state.server && !state.problem
      ? { isMet: true, text: t("Changes arrive"), detail: state.server }
      : { isMet: false, text: t("No changes arrive"), detail: state.problem },
    kind === "zookeeper" &&
      (state.differs
        ? { isMet: false, text: t("Some znodes differ"), detail: `zxid ${state.differs}` }
        : state.unverified
          ? { isMet: false, text: t("The copy is not verified"), detail: "okapi follow finish zookeeper --dry-run" }
          : { isMet: true, text: t("No difference was found") }),
    !!state.left_ensemble && {
      isMet: false,
      text: t("Some writes may be missing"),
      detail: "okapi follow finish zookeeper --dry-run",
    },
    !!state.unlogged && { isMet: false, text: t("Some writes may be missing"), detail: `zxid ${state.unlogged}` },
    !!state.unreached && { isMet: false, text: t("No ZooKeeper answers at {address}", { address: state.unreached }) },
    state.clients === 0 && { isMet: true, text: t("No client is connected there") },
    !!state.clients && {
      isMet: false,
      text: t("Clients that are still connected there: {n}", { n: count(state.clients) }),
      detail: t("Give them the addresses of this cluster first, or stop the ZooKeeper."),
    },
  ];
  return checks.filter((check) => !!check);
}

async function changeFollowing(action: "finish" | "undo", source: Source, done: string): Promise<void> {
  await ask({ path: "follow", body: { action, source: source.kind }, member: leader.value?.id }).finally(loadAgain);
  toast(done);
}

function TakeOverDialog({ source }: { source: Source }): JSX.Element {
  const values = { servers: source.servers, cluster: clusterName.value, kind: source.title };
  return (
    <Dialog
      title={t("Take over from {servers}?", values)}
      command={`follow finish ${source.kind}`}
      button={t("Take over on {cluster}", values)}
      tone="danger"
      mustType={values.cluster}
      act={() =>
        changeFollowing(
          "finish",
          source,
          t("The data belong to {cluster} now. Stop the {kind}, and make sure that nothing restarts it.", values),
        )
      }
    >
      <p>
        {source.kind === "etcd"
          ? t(
              "Writes at the etcd stop. When nothing is missing here and all keys are equal, this cluster takes the writes.",
            )
          : t(
              "When nothing is missing here, this cluster takes the writes. It refuses as long as clients could still write at the ZooKeeper.",
            )}
      </p>
      <ul class="warn">{checksOf(source).map((check) => !check.isMet && <li>{check.text}</li>)}</ul>
    </Dialog>
  );
}

function GiveBackDialog({ source }: { source: Source }): JSX.Element {
  const values = { servers: source.servers, cluster: clusterName.value, kind: source.title };
  return (
    <Dialog
      title={t("Give the data back to {servers}?", values)}
      command={`follow undo ${source.kind}`}
      button={t("Give back from {cluster}", values)}
      tone="danger"
      mustType={values.cluster}
      act={() => changeFollowing("undo", source, t("The data belong to the {kind} again.", values))}
    >
      <p>{t("The {kind} gets all changes that were made here. Then it takes the writes again.", values)}</p>
    </Dialog>
  );
}

function Followed({ source }: { source: Source }): JSX.Element {
  const { state } = source;
  return (
    <div class="columns">
      <Section title={t("The {kind} that is followed", { kind: source.title })}>
        <Facts
          facts={[
            [t("Servers"), source.servers],
            [t("Changes come from"), state.server && visible(state.server)],
            [
              t("Last change that is here"),
              state.zxid ? `zxid ${state.zxid}` : state.revision && t("revision {n}", { n: count(state.revision) }),
            ],
            [t("Changes that are missing"), !state.catching_up && count(state.missing)],
            [t("Clients there"), state.clients !== undefined && count(state.clients)],
          ]}
        />
      </Section>
      <Section title={t("Taking over")}>
        <ul class="checks">
          {checksOf(source).map(({ isMet, text, detail }) => (
            <li>
              <span class={isMet ? "dim" : "warn"} role="img" aria-label={isMet ? t("yes") : t("no")}>
                {isMet ? "✓" : "!"}
              </span>
              <span>
                {text}
                {detail && <p class="dim">{visible(detail)}</p>}
              </span>
            </li>
          ))}
        </ul>
        <button
          class="button"
          disabled={source.phase !== "following"}
          onClick={() => openDialog(<TakeOverDialog source={source} />)}
        >
          {t("Take over…")}
        </button>
      </Section>
    </div>
  );
}

function Replaced({ source }: { source: Source }): JSX.Element {
  const observers = source.state.observers ?? [];
  const isReady = source.kind === "etcd" || observers.length > 0;
  return (
    <Section title={t("Rollback")}>
      <p class="mid">
        {t("This cluster has replaced the {kind} of {servers}.", { kind: source.title, servers: source.servers })}
      </p>
      {observers.length > 0 && (
        <p class="mid">{t("Its servers that follow this cluster: {n}.", { n: observers.length })}</p>
      )}
      {source.state.refused?.map((server) => (
        <p class="warn">{visible(`${server.address}: ${server.problem}`)}</p>
      ))}
      {!isReady && (
        <p class="mid">
          {t("To be able to go back, let its servers follow this cluster. This prints what they need:")}
        </p>
      )}
      {isReady ? (
        <button class="button" onClick={() => openDialog(<GiveBackDialog source={source} />)}>
          {t("Give the data back…")}
        </button>
      ) : (
        <CommandBox command={okapi("follow back")} />
      )}
    </Section>
  );
}

export function FollowSections(): JSX.Element {
  // Only this request counts the clients of the ZooKeeper, and names one that was replaced.
  const asked = leader.value?.status && leader.value;
  const load = (stop: AbortSignal): Promise<Following> => ask({ path: "follow", member: asked?.id, stop });
  const { data } = useLoad(asked && "follow", load, { everyMS: 3000, version: asked?.id });
  const sources = data ? sourcesOf(data) : followed.value;
  return <>{sources.map((source) => (source.phase ? <Followed source={source} /> : <Replaced source={source} />))}</>;
}

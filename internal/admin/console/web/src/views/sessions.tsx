// The view of ZooKeeper's sessions and etcd's leases, with what ends with each.
import type { ComponentChild, JSX } from "preact";
import { useState } from "preact/hooks";
import { answeringKey, report } from "../api/cluster";
import { settings } from "../api/connection";
import { mayMonitor } from "../api/credentials";
import { list } from "../api/request";
import { hostOf, isSilent, leftOf, loadLocks, loadSessions, ownerOf } from "../api/sessions";
import type { Lease, Lock, Name, Session } from "../api/types";
import { count, roughSpan, span, when } from "../lib/format";
import { useLoad } from "../lib/load";
import { visible } from "../lib/names";
import { go, link, route } from "../lib/route";
import { CommandBox, useCommand } from "../parts/command";
import { Choice, Counted, Facts, Filter, hasText, Split } from "../parts/controls";
import { NameLink, ShortName } from "../parts/name";
import { OnlyMonitors, Pending, State } from "../parts/states";
import { Table, type Column } from "../parts/table";
import { t } from "../texts/texts";

/** Owner is a session or a lease. */
interface Owner {
  id: string;
  /** who is what the client calls itself in a lock, or else the name with which it has logged in. */
  who: string;
  wholeMS: number;
  leftMS?: number;
  items: number;
  /** names are the first of its items. */
  names: Name[];
  locks: Lock[];
  session?: Session;
}

/** ownerLink returns the address of a session or lease. */
export function ownerLink(owner: string, isLease: boolean): string {
  return link("sessions", "", { kind: isLease ? "leases" : undefined, id: ownerOf(owner) });
}

async function loadOwners(isLeases: boolean, stop: AbortSignal): Promise<Owner[]> {
  const [found, locks] = await Promise.all([
    isLeases ? list<Lease>({ path: "leases", query: { names: 3 }, stop }) : loadSessions(stop),
    // A plain ZooKeeper or etcd would have to be searched for them.
    settings.value?.foreign ? [] : loadLocks(stop).catch(() => []),
  ]);
  const places = Map.groupBy(
    locks.flatMap((lock) => (lock.contenders ?? []).map((contender) => ({ lock, contender }))),
    ({ contender }) => ownerOf(contender.owner),
  );
  const owners = found.map((one): Owner => {
    const own = places.get(ownerOf(one.id)) ?? [];
    const common = { id: one.id, locks: own.filter(({ contender }) => contender.holds).map(({ lock }) => lock) };
    const label = own.find(({ contender }) => contender.who)?.contender.who;
    if ("ttl_ms" in one)
      return {
        ...common,
        who: visible(label ?? ""),
        wholeMS: one.ttl_ms,
        leftMS: one.left_ms,
        items: one.keys,
        names: one.names ?? [],
      };
    const who = visible(
      label ?? one.connection?.identities?.find((identity) => !identity.startsWith("ip:"))?.replace(/^\w+:/, "") ?? "",
    );
    return {
      ...common,
      who,
      wholeMS: one.timeout_ms,
      leftMS: leftOf(one),
      items: one.ephemerals,
      names: one.nodes ?? [],
      session: one,
    };
  });
  const silence = (owner: Owner): number => Number(isSilent(owner.leftMS, owner.wholeMS));
  return owners.sort((a, b) => silence(b) - silence(a));
}

function timeLeft({ leftMS, wholeMS }: Owner): ComponentChild {
  if (!isSilent(leftMS, wholeMS)) return <span class="mid">{span(wholeMS)}</span>;
  return (
    <span class="warn">{t("{left} of {whole} left", { left: roughSpan(leftMS!), whole: roughSpan(wholeMS) })}</span>
  );
}

function sessionColumns(): Column<Owner>[] {
  const client = ({ id, who, session }: Owner): JSX.Element => (
    <a href={ownerLink(id, false)}>
      <b>
        <bdi>{who}</bdi>
      </b>{" "}
      <span class={who && "dim"}>{hostOf(session) || id}</span>
    </a>
  );
  return [
    { title: t("Client"), class: "lead", cell: client },
    {
      title: t("Member"),
      width: 110,
      class: "mid",
      cell: ({ session }) => visible(session?.connection?.member ?? "–"),
    },
    { title: t("Ends if silent for"), width: 160, class: "titled", cell: timeLeft },
    { title: t("Ephemeral"), width: 100, class: "number not-phone", cell: (owner) => count(owner.items) },
    {
      title: t("Watches"),
      width: 90,
      class: "number only-wide",
      cell: ({ session }) => session?.connection && count(session.connection.watches),
    },
    { title: t("Since"), width: 110, class: "mid not-phone", cell: ({ session }) => when(session?.connection?.since) },
    { title: t("First znode"), class: "mid only-wide", cell: ({ names }) => names[0] && <ShortName name={names[0]} /> },
  ];
}

function leaseColumns(): Column<Owner>[] {
  return [
    { title: t("Lease"), width: 170, class: "mono", cell: ({ id }) => <a href={ownerLink(id, true)}>{id}</a> },
    { title: t("First key"), class: "lead", cell: ({ names }) => (names[0] ? <ShortName name={names[0]} /> : "–") },
    { title: t("Keys"), width: 80, class: "number not-phone", cell: (owner) => count(owner.items) },
    { title: t("Ends if not renewed for"), width: 190, class: "titled", cell: timeLeft },
  ];
}

/** namesMax is how many items of an owner are listed. */
const namesMax = 50;

function Details({ owner }: { owner: Owner }): JSX.Element {
  const { id, session, leftMS, wholeMS } = owner;
  const load = async (stop: AbortSignal): Promise<Name[]> => {
    const [one] = await list<Session & Lease>({ path: session ? "sessions" : "leases", query: { id }, stop });
    return one?.nodes ?? one?.names ?? [];
  };
  const names = useLoad(id, load, { version: owner.items }).data ?? owner.names;
  const connection = session?.connection;
  return (
    <>
      <div>
        <h2 class={owner.who || connection ? undefined : "mono"}>{owner.who || hostOf(session) || id}</h2>
        {isSilent(leftMS, wholeMS) ? (
          <p class="warn">
            {t("It has been silent for {silent}, and ends in {left} if that stays so.", {
              silent: roughSpan(wholeMS - leftMS!),
              left: roughSpan(leftMS!),
            })}
          </p>
        ) : (
          leftMS !== undefined && <p class="mid">{t("It is alive.")}</p>
        )}
      </div>
      <div>
        <h3>{t("Removed when it ends")}</h3>
        <ul class="name-list">
          {names.slice(0, namesMax).map((name) => (
            <li class="link">
              <NameLink name={name} parameters={{ at: undefined }} />
            </li>
          ))}
          {owner.items > Math.min(namesMax, names.length) && (
            <li class="dim">{t("and {n} more", { n: count(owner.items - Math.min(namesMax, names.length)) })}</li>
          )}
          {owner.items === 0 && <li class="dim">{t("nothing")}</li>}
        </ul>
      </div>
      {owner.locks.length > 0 && (
        <div>
          <h3>{t("Holds")}</h3>
          <ul class="name-list">
            {owner.locks.map((lock) => (
              <li>
                <a class="link name-link" href={link("locks", "", { id: lock.name })}>
                  <ShortName name={lock.name} />
                </a>
              </li>
            ))}
          </ul>
        </div>
      )}
      <Facts
        facts={[
          [session ? t("Session") : t("Lease"), <span class="mono">{id}</span>],
          [t("Address"), connection?.address],
          [t("Identity"), connection?.identities && visible(connection.identities.join(", "))],
          [t("Connected to"), connection && visible(connection.member)],
          [t("Since"), connection && when(connection.since)],
        ]}
      />
    </>
  );
}

function NoOwners({ isLeases }: { isLeases: boolean }): JSX.Element {
  return (
    <State title={isLeases ? t("No etcd client has a lease.") : t("No ZooKeeper client has a session.")}>
      <p>{t("This command makes one:")}</p>
      <CommandBox command={isLeases ? "etcdctl lease grant 60" : "zkCli.sh -server HOST:2181"} />
    </State>
  );
}

export function SessionsView(): JSX.Element {
  const { kind, id } = route.value.parameters;
  const foreign = settings.value?.foreign;
  const isLeases = foreign === "etcd" || kind === "leases";
  const isAllowed = isLeases || mayMonitor();
  const [filter, setFilter] = useState("");
  const { data, failure } = useLoad(isAllowed ? `${isLeases}` : undefined, (stop) => loadOwners(isLeases, stop), {
    everyMS: 3000,
    version: answeringKey.value,
  });
  useCommand(isLeases ? "leases" : "sessions");

  const rows =
    data?.filter((one) => hasText(filter, one.id, one.who, one.session?.connection?.address, ...one.names)) ?? [];
  const selected = id ? data?.find((one) => ownerOf(one.id) === id) : rows[0];
  const cluster = report.value?.cluster;
  const kinds: [boolean, JSX.Element][] = [
    [
      false,
      <Counted
        text={t("ZooKeeper sessions")}
        count={
          !isLeases && data
            ? count(data.length)
            : cluster && cluster.sessions >= 0
              ? count(cluster.sessions)
              : undefined
        }
      />,
    ],
    [
      true,
      <Counted
        text={t("etcd leases")}
        count={isLeases && data ? count(data.length) : cluster && count(cluster.leases)}
      />,
    ],
  ];
  function content(): JSX.Element {
    if (!isAllowed) return <OnlyMonitors />;
    if (!data) return <Pending failure={failure} />;
    if (data.length === 0) return <NoOwners isLeases={isLeases} />;
    const columns = isLeases ? leaseColumns() : sessionColumns();
    return (
      <Table
        label={isLeases ? t("etcd leases") : t("ZooKeeper sessions")}
        rows={rows}
        columns={columns}
        keyOf={(one) => one.id}
        linkOf={(one) => ownerLink(one.id, isLeases)}
        selected={selected}
        isMain
      />
    );
  }
  return (
    <Split
      isOpen={!!id}
      list={
        <>
          <div class="toolbar wrap">
            <Choice
              label={t("What to list")}
              options={kinds.filter(([leases]) => !foreign || leases === isLeases)}
              chosen={isLeases}
              onChoose={(leases) => go(link("sessions", "", { kind: leases ? "leases" : undefined }))}
            />
            <Filter
              label={isLeases ? t("Key or lease") : t("Name, address or znode")}
              value={filter}
              onInput={setFilter}
            />
          </div>
          {content()}
        </>
      }
      details={selected ? <Details owner={selected} /> : data && id && <p class="mid">{t("It has ended.")}</p>}
    />
  );
}

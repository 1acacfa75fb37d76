// The view of locks and elections: who holds each, and who waits.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { answeringKey } from "../api/cluster";
import { settings } from "../api/connection";
import { mayMonitor } from "../api/credentials";
import { readItem, readLog } from "../api/items";
import { hostOf, isSilent, leftOf, loadLocks, loadSessions, ownerOf } from "../api/sessions";
import type { Contender, Lock, Session } from "../api/types";
import { age, count, msOf, roughSpan, span, when } from "../lib/format";
import { useLoad } from "../lib/load";
import { isZnode, visible } from "../lib/names";
import { link, route } from "../lib/route";
import { CommandBox, okapi, useCommand } from "../parts/command";
import { Choice, Counted, Facts, Filter, hasText, Split } from "../parts/controls";
import { FullName, NameLink, ShortName } from "../parts/name";
import { Pending, State } from "../parts/states";
import { Table, type Column } from "../parts/table";
import { t, word } from "../texts/texts";
import { ownerLink } from "./sessions";

/** Client is a contender with its session, if that is known. */
interface Client extends Contender {
  text: string;
  session?: Session;
}

interface Queue {
  lock: Lock;
  holders: Client[];
  waiting: Client[];
}

function ownerText({ name, owner }: Contender): string {
  return isZnode(name) ? t("session {id}", { id: "0x" + owner }) : t("lease {id}", { id: owner });
}

async function loadQueues(stop: AbortSignal): Promise<Queue[]> {
  const locks = await loadLocks(stop);
  const wantsSessions = mayMonitor() && locks.some((lock) => isZnode(lock.name));
  const sessions = new Map(
    (wantsSessions ? await loadSessions(stop).catch(() => []) : []).map((session) => [ownerOf(session.id), session]),
  );
  return locks.map((lock) => {
    const clients = (lock.contenders ?? []).map((contender): Client => {
      const session = sessions.get(ownerOf(contender.owner));
      return { ...contender, session, text: visible(contender.who || hostOf(session) || ownerText(contender)) };
    });
    return {
      lock,
      holders: clients.filter((client) => client.holds),
      waiting: clients.filter((client) => !client.holds),
    };
  });
}

/** silenceOf returns for how long a client has been silent, if that is most of its timeout. */
function silenceOf(client: Client | undefined): string | undefined {
  const session = client?.session;
  return session && isSilent(leftOf(session), session.timeout_ms) ? roughSpan(session.heard_ms!) : undefined;
}

const lockLink = ({ lock }: Queue): string => link("locks", "", { id: lock.name });
const kindOf = (lock: Lock): string => `${lock.like ?? ""} ${word(lock.kind)}`.trim();

function columns(): Column<Queue>[] {
  function holders({ holders }: Queue): JSX.Element {
    const silent = silenceOf(holders[0]);
    return (
      <>
        <b>
          <bdi>
            {holders
              .slice(0, 5)
              .map((client) => client.text)
              .join(", ")}
          </bdi>
        </b>{" "}
        {silent && <span class="warn">{t("silent for {span}", { span: silent })}</span>}
        {holders[0]?.expires && age(holders[0].expires) > 0 && <span class="warn">{t("expired")}</span>}
      </>
    );
  }
  const waiting = ({ waiting }: Queue): JSX.Element => (
    <span class="row queue">
      {waiting.slice(0, 3).map((client) => (
        <bdi class="tag cut not-phone">{client.text}</bdi>
      ))}
      {waiting.length > 0 && <span class="mid only-phone">{t("Waiting: {n}", { n: count(waiting.length) })}</span>}
      {waiting.length > 3 && <span class="mid not-phone">{t("and {n} more", { n: count(waiting.length - 3) })}</span>}
      {waiting.length === 0 && <span class="dim not-phone">{t("nobody")}</span>}
    </span>
  );
  return [
    {
      title: t("Lock"),
      class: "lead",
      cell: (queue) => (
        <a class="name-link" href={lockLink(queue)}>
          <ShortName name={queue.lock.name} />
        </a>
      ),
    },
    { title: t("Held by"), width: 170, cell: holders },
    {
      title: t("Held for"),
      width: 110,
      class: "number",
      cell: ({ holders: [first] }) => (first?.since ? span(age(first.since)) : "–"),
    },
    { title: t("Waiting, next first"), width: 330, cell: waiting },
    { title: t("Kind"), width: 150, class: "mid only-wide", cell: ({ lock }) => kindOf(lock) },
  ];
}

/** loadUsualMS returns the median time for which the last holders had a lock, or 0 if there were too few. */
async function loadUsualMS(lock: Lock, stop: AbortSignal): Promise<number> {
  const { changes } = await readLog(lock.name, { recursive: true, values: false, limit: 60 }, stop);
  const came = new Map<string, number>();
  const held: number[] = [];
  let freed = 0;
  for (const { name, what, time } of changes.toReversed().filter((change) => change.ephemeral && change.time)) {
    if (what === "create") came.set(name, msOf(time!));
    if (what === "delete" && came.has(name)) held.push(msOf(time!) - Math.max(freed, came.get(name)!));
    if (what === "delete") freed = msOf(time!);
  }
  return held.length < 5 ? 0 : Math.max(1000, held.sort((a, b) => a - b)[held.length >> 1]!);
}

function Holder({ client }: { client: Client }): JSX.Element {
  // An etcd client tells nothing about itself, but the member knows who has written its key.
  const { data: item } = useLoad(client.session ? undefined : client.name, (stop) =>
    readItem(client.name, undefined, stop),
  );
  const who = <bdi>{client.text}</bdi>;
  return (
    <Facts
      facts={[
        [
          t("Who"),
          client.owner ? (
            <a class="link" href={ownerLink(client.owner, !isZnode(client.name))}>
              {who}
            </a>
          ) : (
            who
          ),
        ],
        [t("Address"), client.session?.connection?.address],
        [t("Written by"), item?.by && visible(item.by)],
        [t("Since"), client.since && `${when(client.since)}, ${span(age(client.since))}`],
        [
          t("Fencing token"),
          client.token > 0 && Number.isSafeInteger(client.token) && <span class="mono">{client.token}</span>,
        ],
      ]}
    />
  );
}

/** clientsMax is how many holders, and how many waiting clients, are listed. */
const clientsMax = 50;

function Details({ queue: { lock, holders, waiting } }: { queue: Queue }): JSX.Element {
  const wantsUsual = lock.kind === "lock" && !settings.value?.foreign;
  const { data: usualMS } = useLoad(wantsUsual ? lock.name : undefined, (stop) => loadUsualMS(lock, stop));
  const [since, silent] = [holders[0]?.since, silenceOf(holders[0])];
  return (
    <>
      <div>
        <h2>
          <FullName name={lock.name} />
        </h2>
        <p class="mid">{kindOf(lock)}</p>
        {silent && <p class="warn">{t("The holder has been silent for {span}.", { span: silent })}</p>}
        {!!usualMS && since && age(since) > 10 * usualMS && (
          <p class="warn">{t("It is held much longer than the usual {span}.", { span: roughSpan(usualMS) })}</p>
        )}
      </div>
      {holders.slice(0, clientsMax).map((client) => (
        <div key={client.name}>
          <h3>{t("Holder")}</h3>
          <Holder client={client} />
          <p class="link">
            <NameLink name={client.name} parameters={{ at: undefined }} />
          </p>
        </div>
      ))}
      <div>
        <h3>{t("Waiting")}</h3>
        <ol class="lines">
          {waiting.slice(0, clientsMax).map((client, i) => (
            <li key={client.name}>
              <span class="dim">{i + 1}</span>
              <bdi class="grow cut">{client.text}</bdi>
              <span class="mid">{client.since && span(age(client.since))}</span>
            </li>
          ))}
          {waiting.length > clientsMax && (
            <li class="dim">{t("and {n} more", { n: count(waiting.length - clientsMax) })}</li>
          )}
          {waiting.length === 0 && <li class="dim">{t("nobody")}</li>}
        </ol>
      </div>
      <p class="dim">
        {t(
          "A lock ends when its holder gives it up, or when its session or lease ends. To free it, stop the holder. Removing its item would let two run at once.",
        )}
      </p>
    </>
  );
}

export function LocksView(): JSX.Element {
  const { id } = route.value.parameters;
  const [filter, setFilter] = useState("");
  const [onlyContended, setOnlyContended] = useState(false);
  const { data, failure } = useLoad("locks", loadQueues, { everyMS: 2000, version: answeringKey.value });
  useCommand("locks");
  if (!data) return <Pending failure={failure} />;
  if (data.length === 0) {
    return (
      <State title={t("Nobody holds or waits for a lock.")}>
        <p>
          {t(
            "Locks and elections of Curator, kazoo, etcd and others appear here automatically. This command takes one:",
          )}
        </p>
        <CommandBox command={`${okapi("lock /app/migration")} -- sleep 60`} />
      </State>
    );
  }
  const contended = data.filter((queue) => queue.waiting.length > 0);
  const rows = (onlyContended ? contended : data).filter(({ lock, holders }) =>
    hasText(filter, lock.name, ...holders.map((client) => client.text)),
  );
  const selected = id ? data.find((queue) => queue.lock.name === id) : rows[0];
  const options: [boolean, JSX.Element][] = [
    [false, <Counted text={t("All")} count={count(data.length)} />],
    [true, <Counted text={t("With waiting clients")} count={count(contended.length)} />],
  ];
  return (
    <Split
      isOpen={!!id}
      list={
        <>
          <div class="toolbar wrap">
            <Choice label={t("What to list")} options={options} chosen={onlyContended} onChoose={setOnlyContended} />
            <Filter label={t("Name or holder")} value={filter} onInput={setFilter} />
          </div>
          <Table
            label={t("Locks")}
            rows={rows}
            columns={columns()}
            keyOf={(queue) => queue.lock.name}
            linkOf={lockLink}
            selected={selected}
            isMain
          />
        </>
      }
      details={
        selected ? (
          <Details queue={selected} />
        ) : (
          id && <p class="mid">{t("Nobody holds or waits for this lock now.")}</p>
        )
      }
    />
  );
}

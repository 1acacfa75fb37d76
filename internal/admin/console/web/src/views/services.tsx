// The view of services, as registries such as Dubbo's, Curator's and gRPC's have stored them.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { list } from "../api/request";
import type { Instance, Service } from "../api/types";
import { count, when } from "../lib/format";
import { useLoad } from "../lib/load";
import { isZnode, visible } from "../lib/names";
import { link, route } from "../lib/route";
import { useCommand } from "../parts/command";
import { Facts, Filter, hasText, Split } from "../parts/controls";
import { NameLink, ShortName } from "../parts/name";
import { Pending, State } from "../parts/states";
import { Table, type Column } from "../parts/table";
import { t, word } from "../texts/texts";
import { ownerLink } from "./sessions";

const keyOf = (service: Service): string => `${service.at} ${service.layout} ${service.name}`;
const fullName = ({ name, root }: Service): string => (root ? `${name} (${root})` : name);
const serviceLink = (service: Service): string => link("services", "", { id: keyOf(service) });
const endpointsOf = (service: Service): string[] =>
  (service.instances ?? []).flatMap((instance) => instance.endpoints ?? []);

function columns(): Column<Service>[] {
  function instances(service: Service): JSX.Element {
    const all = service.instances ?? [];
    const up = all.filter((instance) => instance.status === "up").length;
    return (
      <span class={up < all.length ? "warn" : undefined}>
        {t("{up} of {n} up", { up: count(up), n: count(all.length) })}
      </span>
    );
  }
  return [
    {
      title: t("Service"),
      class: "lead",
      cell: (service) => (
        <a class="name-link" href={serviceLink(service)}>
          <ShortName name={fullName(service)} />
        </a>
      ),
    },
    { title: t("Instances"), width: 130, cell: instances },
    {
      title: t("Addresses"),
      class: "mid not-phone",
      cell: (service) => <bdi>{visible(endpointsOf(service).slice(0, 5).join(", "))}</bdi>,
    },
    { title: t("Layout"), width: 140, class: "mid", cell: (service) => service.layout },
  ];
}

function InstanceFacts({ instance }: { instance: Instance }): JSX.Element {
  const { name, owner, status } = instance;
  const ownerText = owner && (
    <a class="link mono" href={ownerLink(owner, !isZnode(name))}>
      {owner}
    </a>
  );
  return (
    <div>
      <h3>
        <bdi>{visible(instance.endpoints?.join(", ") || "–")}</bdi>
      </h3>
      <Facts
        facts={[
          [t("State"), <span class={status === "up" ? undefined : "warn"}>{word(status)}</span>],
          [t("Weight"), instance.weight],
          [t("Zone"), instance.zone && visible(instance.zone)],
          [t("Version"), instance.version && visible(instance.version)],
          ...Object.entries(instance.tags ?? {}).map(([tag, value]): [string, string] => [
            visible(tag),
            visible(value),
          ]),
          [t("Since"), instance.since && when(instance.since)],
          [t("Ends with"), ownerText || t("nothing")],
        ]}
      />
      <p class="link">
        <NameLink name={name} parameters={{ at: undefined }} />
      </p>
    </div>
  );
}

/** instancesMax is how many instances of a service are listed. */
const instancesMax = 100;

function Details({ service }: { service: Service }): JSX.Element {
  const instances = (service.instances ?? []).toSorted((a, b) => Number(a.status === "up") - Number(b.status === "up"));
  return (
    <>
      <h2>
        <bdi>{visible(fullName(service))}</bdi>
      </h2>
      {instances.slice(0, instancesMax).map((instance) => (
        <InstanceFacts instance={instance} />
      ))}
      {service.partial && <p class="warn">{t("There are more instances than these.")}</p>}
      {instances.length > instancesMax && (
        <p class="dim">{t("and {n} more", { n: count(instances.length - instancesMax) })}</p>
      )}
    </>
  );
}

export function ServicesView(): JSX.Element {
  const { id } = route.value.parameters;
  const [filter, setFilter] = useState("");
  const { data, failure } = useLoad("services", (stop) => list<Service>({ path: "services", stop }), { everyMS: 5000 });
  useCommand("services");
  if (!data) return <Pending failure={failure} />;
  if (data.length === 0) {
    return (
      <State title={t("No service is registered.")}>
        <p>
          {t(
            "Instances that register with Dubbo, Curator, Spring Cloud, gRPC, go-zero, Patroni and others appear here automatically.",
          )}
        </p>
      </State>
    );
  }
  const rows = data.filter((service) => hasText(filter, fullName(service), service.layout, ...endpointsOf(service)));
  const selected = id ? data.find((service) => keyOf(service) === id) : rows[0];
  return (
    <Split
      isOpen={!!id}
      list={
        <>
          <div class="toolbar">
            <Filter label={t("Service or address")} value={filter} onInput={setFilter} />
          </div>
          <Table
            label={t("Services")}
            rows={rows}
            columns={columns()}
            keyOf={keyOf}
            linkOf={serviceLink}
            selected={selected}
            isMain
          />
        </>
      }
      details={
        selected ? <Details service={selected} /> : id && <p class="mid">{t("This service has no instance now.")}</p>
      }
    />
  );
}

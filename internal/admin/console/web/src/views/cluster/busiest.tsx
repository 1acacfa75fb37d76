// The items and clients that load the cluster now, as in okapi top.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { askEach } from "../../api/cluster";
import type { Traffic } from "../../api/types";
import { measure, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { isName, visible } from "../../lib/names";
import { Choice, Section } from "../../parts/controls";
import { NameLink } from "../../parts/name";
import { FailureLine } from "../../parts/states";
import { t } from "../../texts/texts";

type Order = "count" | "bytes";

/** topOf returns the highest rates, of all members together. */
function topOf(all: Traffic[], group: "names" | "clients", order: Order): [string, number][] {
  const rates = new Map<string, number>();
  for (const traffic of all)
    for (const tally of traffic[group] ?? [])
      rates.set(tally.name, (rates.get(tally.name) ?? 0) + (tally[order] ?? 0) / traffic.seconds);
  return [...rates].sort((a, b) => b[1] - a[1]).slice(0, 4);
}

export function Busiest(): JSX.Element {
  const [order, setOrder] = useState<Order>("count");
  const { data, failure } = useLoad(
    "busiest",
    (stop) => askEach<Traffic>({ path: "traffic", query: { for: "1s" }, stop }),
    { everyMS: 2000 },
  );
  const [names, clients] = [topOf(data ?? [], "names", order), topOf(data ?? [], "clients", order)];
  const line = (label: JSX.Element, rate: number): JSX.Element => (
    <li>
      {label}
      <span>
        {order === "count" ? measure(rate) : size(rate)}
        <span class="dim">/s</span>
      </span>
    </li>
  );
  return (
    <Section title={t("Busiest now")}>
      <Choice<Order>
        label={t("Sort by")}
        options={[
          ["count", t("Requests")],
          ["bytes", t("Bytes")],
        ]}
        chosen={order}
        onChoose={setOrder}
      />
      <FailureLine failure={failure} />
      <ul class="lines busiest">
        {names.map(([name, rate]) =>
          line(isName(name) ? <NameLink name={name} /> : <span class="dim">{visible(name)}</span>, rate),
        )}
        {clients.map(([name, rate]) =>
          line(
            <span>
              {t("Client")} {visible(name)}
            </span>,
            rate,
          ),
        )}
        {data && clients.length === 0 && (
          <li class="dim">{t("No client has asked for an item in the last second.")}</li>
        )}
      </ul>
    </Section>
  );
}

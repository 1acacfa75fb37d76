// What has happened: the plots and the events of one period.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { answeringKey, gatherMS, type ClusterReport } from "../../api/cluster";
import { ask } from "../../api/request";
import type { Event, Timeline } from "../../api/types";
import { count, when } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { isName, visible } from "../../lib/names";
import { within } from "../../lib/timing";
import { Choice, Filter, hasText, Section } from "../../parts/controls";
import { NameLink } from "../../parts/name";
import { FailureLine } from "../../parts/states";
import { t } from "../../texts/texts";
import { Plots } from "./plots";

const pageEvents = 50;

function EventRow({ event }: { event: Event }): JSX.Element {
  return (
    <li>
      <time class="mid">{when(event.time)}</time>
      <span class="mid cut">{visible(event.member)}</span>
      <span lang="en">
        <span class={{ critical: "bad", warning: "warn" }[event.severity]}>{visible(event.text)}</span>
        {event.count > 1 && <b> ×{count(event.count)}</b>}
        {Object.entries(event.details ?? {}).map(([name, value]) => (
          <span class="detail">
            {" "}
            <span class="dim">{name}</span>{" "}
            {name === "item" && isName(value) ? <NameLink name={value} /> : visible(value)}
          </span>
        ))}
      </span>
    </li>
  );
}

function Events({ timeline: { events = [], unreachable } }: { timeline: Timeline }): JSX.Element {
  const [withNotes, setWithNotes] = useState(true);
  const [filter, setFilter] = useState("");
  const [most, setMost] = useState(pageEvents);
  const rows = events
    .filter((event) => withNotes || event.severity !== "note")
    .filter((event) =>
      hasText(filter, when(event.time), event.member, event.text, ...Object.values(event.details ?? {})),
    )
    .reverse();
  return (
    <Section
      title={t("Events")}
      note={
        unreachable && t("The latest events of {names} may be missing.", { names: visible(unreachable.join(", ")) })
      }
    >
      <div class="row wrap">
        <Choice<boolean>
          label={t("What to list")}
          options={[
            [true, t("All events")],
            [false, t("Warnings")],
          ]}
          chosen={withNotes}
          onChoose={setWithNotes}
        />
        <Filter label={t("Time, member, client or text")} value={filter} onInput={setFilter} />
      </div>
      <ul class="events">
        {rows.slice(0, most).map((event) => (
          <EventRow key={event.time + event.member} event={event} />
        ))}
      </ul>
      {rows.length === 0 && <p class="dim">{t("There are no such events in this period.")}</p>}
      {rows.length > most && (
        <button class="button" onClick={() => setMost(4 * most)}>
          {t("Show older events")}
        </button>
      )}
    </Section>
  );
}

export function TimelineSections({ report }: { report: ClusterReport }): JSX.Element {
  const [isDay, setIsDay] = useState(false);
  const [byMember, setByMember] = useState(false);
  const since = isDay ? "24h" : "1h";
  const load = (stop: AbortSignal): Promise<Timeline> =>
    ask({ path: "timeline", query: { since }, stop: within(gatherMS, stop) });
  const { data, failure } = useLoad(since, load, { everyMS: isDay ? 30_000 : 5000, version: answeringKey.value });
  return (
    <>
      <Section
        title={isDay ? t("The last day") : t("The last hour")}
        note={
          isDay
            ? t("Each point has the peaks of two minutes.")
            : t("Point at a moment to read it, and click to see what changed then.")
        }
      >
        <div class="row wrap">
          <Choice<boolean>
            label={t("Period")}
            options={[
              [false, t("1 hour")],
              [true, t("24 hours")],
            ]}
            chosen={isDay}
            onChoose={setIsDay}
          />
          <Choice<boolean>
            label={t("Lines")}
            options={[
              [false, t("Together")],
              [true, t("Each member")],
            ]}
            chosen={byMember}
            onChoose={setByMember}
          />
        </div>
        <FailureLine failure={failure} />
        <Plots report={report} rates={data?.rates} stepMS={isDay ? 120_000 : 10_000} byMember={byMember} />
      </Section>
      {data && <Events timeline={data} />}
    </>
  );
}

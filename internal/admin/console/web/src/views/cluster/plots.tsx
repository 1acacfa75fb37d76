// Plots of the load, on one time axis. The page adds up the samples of the members.
import type { JSX } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import type { ClusterReport } from "../../api/cluster";
import { readLog, startNames } from "../../api/items";
import type { Change, RateSample, Timeline } from "../../api/types";
import { clock, dateTime, measure, msOf, ticksBetween } from "../../lib/format";
import { onKeys } from "../../lib/shortcuts";
import { useLoad } from "../../lib/load";
import { momentAt } from "../../lib/moment";
import { authorOf, parentOf, visible } from "../../lib/names";
import { isPhone } from "../../lib/preferences";
import { go, link } from "../../lib/route";
import { entriesOf } from "../../parts/change";
import { whatText } from "../../parts/difference";
import { t } from "../../texts/texts";
import { followed } from "./follow";

interface Sample extends RateSample {
  member: string;
  ms: number;
}

/** Point has one sample of each member that ran in a step. */
interface Point {
  ms: number;
  samples: Sample[];
}

const figures = ["reads", "writes", "clients", "write_p50_ms", "write_p99_ms", "sync_ms", "behind_ms"] as const;

/** sampleAt returns the peaks of one member in the step that ends at a time. It removes newer samples. */
function sampleAt(samples: Sample[], ms: number, step: number): Sample | undefined {
  while (samples.length > 0 && samples.at(-1)!.ms > ms + step / 10) samples.pop();
  const latest = samples.at(-1);
  if (!latest || latest.ms <= ms - 1.5 * step) return undefined;
  const inStep = [latest, ...samples.slice(samples.findLastIndex((one) => one.ms <= ms - 0.9 * step) + 1)];
  return {
    ...latest,
    ...Object.fromEntries(figures.map((name) => [name, Math.max(...inStep.map((one) => one[name] ?? 0))])),
  };
}

/** pointsOf puts the samples on one axis. Members take them at different moments. */
function pointsOf(rates: Timeline["rates"], step: number): Point[] {
  const series = Object.entries(rates ?? {}).map(([member, all]) =>
    all.map((sample): Sample => ({ ...sample, member, ms: msOf(sample.time) })),
  );
  const times = series.flat().map(({ ms }) => ms);
  const [begin, points] = [Math.min(...times), [] as Point[]];
  for (let ms = Math.max(...times); ms >= begin; ms -= step)
    points.push({ ms, samples: series.flatMap((one) => sampleAt(one, ms, step) ?? []) });
  return points.reverse();
}

type Reading = (samples: Sample[]) => number;

interface Plot {
  title: string;
  note?: string;
  unit: string;
  /** lines has the main one first. */
  lines: Reading[];
}

function plotsOf(): Plot[] {
  const sum =
    (field: "reads" | "writes" | "clients"): Reading =>
    (samples) =>
      samples.reduce((total, sample) => total + sample[field], 0);
  const most =
    (field: `${"write_p99" | "write_p50" | "sync" | "behind"}_ms`): Reading =>
    (samples) =>
      Math.max(0, ...samples.map((sample) => sample[field] ?? 0));
  const plots: Plot[] = [
    { title: t("Reads"), unit: "/s", lines: [sum("reads")] },
    { title: t("Writes"), unit: "/s", lines: [sum("writes")] },
    { title: t("Write time"), note: "p99, p50", unit: " ms", lines: [most("write_p99_ms"), most("write_p50_ms")] },
    { title: t("Disk sync"), note: t("slowest member"), unit: " ms", lines: [most("sync_ms")] },
    { title: t("Clients"), unit: "", lines: [sum("clients")] },
  ];
  const behind = { title: t("Age of the copy"), unit: " ms", lines: [most("behind_ms")] };
  return followed.value.some((source) => source.phase) ? [behind, ...plots] : plots;
}

/** Mark is an event on the time axis. */
interface Mark {
  ms: number;
  text: string;
  address?: string;
}

/** memberMarks returns the changes of the leader, and the members that were lost. */
function memberMarks(points: Point[], { members }: ClusterReport): Mark[] {
  const nameOf = (id: string): string => visible(members.find((member) => member.id === id)?.name ?? id);
  const known = points.filter((point) => point.samples.length > 0);
  const leaderOf = (point: Point): string | undefined =>
    point.samples.toSorted((a, b) => msOf(b.time) - msOf(a.time))[0]?.leader;
  const lostOf = (point: Point): string[] =>
    point.samples.flatMap((sample) => sample.unlinked ?? []).filter((id) => members.some((member) => member.id === id));
  return known.slice(1).flatMap((point, i): Mark[] => {
    const [lost, leader] = [lostOf(point).find((id) => !lostOf(known[i]!).includes(id)), leaderOf(point)];
    if (lost) return [{ ms: point.ms, text: t("{member} lost", { member: nameOf(lost) }) }];
    return leader && leader !== leaderOf(known[i]!)
      ? [{ ms: point.ms, text: t("{member} leads", { member: nameOf(leader) }) }]
      : [];
  });
}

/** A parent with rareChangesMax changes in the last hour, or more, gets no marks. */
const rareChangesMax = 30;

/** loadRareChanges returns the latest changes of parents that do not change all the time, newest first. */
async function loadRareChanges(stop: AbortSignal): Promise<Change[]> {
  const query = {
    recursive: true,
    ephemeral: false,
    values: false,
    since: "1h",
    per_parent: rareChangesMax,
    limit: 300,
  };
  const logs = await Promise.all(startNames().map((name) => readLog(name, query, stop)));
  const parents = Map.groupBy(
    logs.flatMap((log) => log.changes),
    (change) => parentOf(change.name),
  );
  const rare = [...parents.values()].filter((changes) => changes.length < rareChangesMax).flat();
  return entriesOf(rare.filter((change) => change.time).sort((a, b) => b.number - a.number));
}

function changeMark({ time, by, what, name, command }: Change): Mark {
  const shortName = visible(name.length > 28 ? "…" + name.slice(-27) : name);
  const text = t("{who} {did} {name}", { who: authorOf(by).who, did: whatText(what), name: shortName });
  return { ms: msOf(time!), text, address: link("data", name, { tab: "history", a: String(command), at: undefined }) };
}

/** withRoom returns the marks whose labels do not overlap with an earlier one, on an axis of some pixels. */
function withRoom(marks: Mark[], placeOf: (ms: number) => number, width: number): Mark[] {
  const kept: { mark: Mark; start: number; end: number }[] = [];
  for (const mark of marks) {
    // A Chinese character is twice as wide as a letter. The time takes six letters.
    const length = 6.5 * (mark.text.replace(/[^ -\u2fff]/g, "xx").length + 6);
    const start = placeOf(mark.ms) * (width - length);
    if (length <= width && kept.every((other) => start > other.end + 8 || start + length + 8 < other.start))
      kept.push({ mark, start, end: start + length });
  }
  return kept.map(({ mark }) => mark);
}

/** roundUp returns a round number at or above n, for the top of a plot. */
function roundUp(n: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, n)));
  return (Math.ceil((2 * Math.max(1, n)) / power) / 2) * power;
}

/** Line is one line of a plot. It has no value where no sample is known. */
interface Line {
  style: string;
  valueAt: (point: Point | undefined) => number | undefined;
}

/** memberStyle returns the class with the colour of a member. */
const memberStyle = (i: number): string => `member-${i % 5}`;

function linesOf(plot: Plot, members: string[]): Line[] {
  const line = (style: string, read: Reading, member?: string): Line => ({
    style,
    valueAt(point): number | undefined {
      const samples = point?.samples.filter((sample) => member === undefined || sample.member === member);
      return samples?.length ? read(samples) : undefined;
    },
  });
  if (members.length > 0) return members.map((member, i) => line(memberStyle(i), plot.lines[0]!, member));
  return plot.lines.map((read, i) => line(i === 0 ? "main" : "other", read));
}

interface PlotRowProps {
  plot: Plot;
  /** members get a line each. Without any, the lines are for all together. */
  members: string[];
  points: Point[];
  shown?: Point;
  placeOf: (ms: number) => number;
}

function PlotRow({ plot, members, points, shown, placeOf }: PlotRowProps): JSX.Element {
  const lines = linesOf(plot, members);
  const values = lines.map((line) => points.map(line.valueAt));
  const top = roundUp(Math.max(0, ...values.flat().map((value) => value ?? 0)));
  const placeAt = (i: number, value: number): string =>
    `${(1000 * placeOf(points[i]!.ms)).toFixed(1)} ${(53 - (42 * value) / top).toFixed(1)}`;
  const pathOf = (all: (number | undefined)[]): string =>
    all
      .map((value, i) => (value === undefined ? "" : (all[i - 1] === undefined ? "M" : "L") + placeAt(i, value)))
      .join("");
  const textOf = (value: number | undefined): string => (value === undefined ? "–" : measure(value));
  return (
    <>
      <div class="plot-label">
        <span class="mid">{plot.title}</span> <span class="dim not-phone">{members.length === 0 && plot.note}</span>
        <b>
          {lines.map((line, i) => [i > 0 && ", ", <span class={line.style}>{textOf(line.valueAt(shown))}</span>])}
          {shown && plot.unit}
        </b>
      </div>
      <div class="plot">
        <svg viewBox="0 0 1000 54" preserveAspectRatio="none" aria-hidden="true">
          {lines.map((line, i) => <path class={line.style} d={pathOf(values[i]!)} />).reverse()}
        </svg>
        <span>{measure(top) + plot.unit}</span>
      </div>
    </>
  );
}

interface PlotsProps {
  report: ClusterReport;
  rates: Timeline["rates"];
  stepMS: number;
  byMember: boolean;
}

export function Plots({ report, rates, stepMS, byMember }: PlotsProps): JSX.Element {
  const points = useMemo(() => pointsOf(rates, stepMS), [rates, stepMS]);
  const members = byMember ? Object.keys(rates ?? {}) : [];
  const { data: changes = [] } = useLoad("rare changes", loadRareChanges, { everyMS: 60_000 });
  const [pointedAt, setPointedAt] = useState<number>();
  const area = useRef<HTMLDivElement>(null);

  // A cluster that has just started shows five minutes, so that its first samples can be seen.
  const to = Math.max(points.at(-1)?.ms ?? 0, msOf(report.members.find((member) => member.time)?.time ?? 0));
  const from = Math.min(to - 300_000, points[0]?.ms ?? to);
  const placeOf = (ms: number): number => (ms - from) / (to - from);
  const nearest = (ms: number): Point | undefined =>
    points.reduce<Point | undefined>(
      (best, point) => (!best || Math.abs(point.ms - ms) < Math.abs(best.ms - ms) ? point : best),
      undefined,
    );
  const pointed = pointedAt === undefined ? undefined : nearest(pointedAt);
  const all = [...memberMarks(points, report).reverse(), ...changes.map(changeMark)].filter(
    ({ ms }) => ms >= from && ms <= to,
  );
  const marks = withRoom(all, placeOf, area.current?.clientWidth ?? 0);

  function timeAt(event: MouseEvent): number | undefined {
    const { x, width } = area.current!.getBoundingClientRect();
    return event.clientX < x ? undefined : from + ((event.clientX - x) / width) * (to - from);
  }
  const step = (by: number): void =>
    setPointedAt((points[points.indexOf(pointed ?? points.at(-1)!) + by] ?? pointed)?.ms);
  const showChanges = (ms: number | undefined): void => void (ms && go(link("changes", "", { at: momentAt(ms) })));
  const left = (ms: number): { left: string } => ({ left: `${placeOf(ms) * 100}%` });
  return (
    <>
      <div
        class="plots"
        tabindex={0}
        role="group"
        aria-label={t("Plots. Left and right move the moment, and Enter shows what changed then.")}
        onPointerMove={(event) => setPointedAt(timeAt(event))}
        onPointerLeave={() => setPointedAt(undefined)}
        onClick={(event) => (event.target as Element).closest("a") || showChanges(timeAt(event))}
        onKeyDown={(event) =>
          event.target === event.currentTarget &&
          onKeys({ ArrowLeft: () => step(-1), ArrowRight: () => step(1), Enter: () => showChanges(pointed?.ms ?? to) })(
            event,
          )
        }
      >
        {plotsOf().map((plot) => (
          <PlotRow members={members} plot={plot} points={points} shown={pointed ?? points.at(-1)} placeOf={placeOf} />
        ))}
        <span class="pointed-time" role="status">
          {pointed && dateTime(pointed.ms).slice(11)}
        </span>
        <div class="axis">
          {ticksBetween(from, to, isPhone.value ? 3 : 5)
            .filter(({ ms }) => placeOf(ms) < 0.97)
            .map(({ ms, label }) => (
              <span class="tick" style={left(ms)}>
                {label}
              </span>
            ))}
        </div>
        <div class="marks" ref={area}>
          {marks.map(({ ms, text, address }) => [
            <i style={left(ms)} />,
            <a href={address} style={{ ...left(ms), transform: `translateX(${-100 * placeOf(ms)}%)` }}>
              {clock(ms)} {text}
            </a>,
          ])}
          {pointed && <i class="pointer" style={left(pointed.ms)} />}
        </div>
      </div>
      <p class="row wrap">
        {members.map((member, i) => (
          <span class={memberStyle(i)}>━ {visible(member)}</span>
        ))}
      </p>
    </>
  );
}

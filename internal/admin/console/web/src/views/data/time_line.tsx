// A time line with a mark for each change, and two handles. history.tsx explains the positions.
import type { JSX } from "preact";
import { useMemo, useRef } from "preact/hooks";
import type { Time } from "../../api/types";
import { msOf, ticksBetween } from "../../lib/format";
import { onKeys } from "../../lib/shortcuts";
import { isPhone } from "../../lib/preferences";
import { t } from "../../texts/texts";

interface TimeLineProps {
  /** times are those of the changes, oldest first. If one is not known, the marks have equal distances. */
  times: (Time | undefined)[];
  positions: [earlier: number, later: number];
  labelOf: (position: number) => string;
  onMove: (earlier: number, later: number) => void;
}

/** spread moves marks that are too near each other to the left, so that each one can be reached with the mouse. */
function spread(places: number[]): number[] {
  const gap = Math.min(0.012, 0.5 / places.length);
  const spreadOut = [...places];
  for (let i = places.length - 2; i > 0; i--)
    spreadOut[i] = Math.max(i * gap, Math.min(places[i]!, spreadOut[i + 1]! - gap));
  return spreadOut;
}

export function TimeLine({ times, positions, labelOf, onMove }: TimeLineProps): JSX.Element {
  const track = useRef<HTMLDivElement>(null);
  const last = times.length;
  const hasTimes = times.every((time) => time);
  // Only a new change moves the scale. Otherwise a handle could move away under the pointer.
  const now = useMemo(() => Date.now(), [last, times[last - 1]]);
  const from = now - Math.max(10_000, now - msOf(times[0] ?? now)) * 1.04;
  const placeOfTime = (ms: number): number => Math.min(1, (ms - from) / (now - from));
  // These are the beginning, each change, and now, from 0 to 1.
  const places = spread([
    0,
    ...times.map((time, i) => (hasTimes ? placeOfTime(msOf(time!)) : (i + 1) / (last + 1))),
    1,
  ]);
  const placeOf = (position: number): number => (position === last ? 1 : places[position]!);
  const left = (place: number): { left: string } => ({ left: `${place * 100}%` });

  function move(side: number, position: number): void {
    const to = Math.max(0, Math.min(last, position));
    if (to !== positions[side])
      onMove(side === 0 ? to : Math.min(positions[0], to), side === 1 ? to : Math.max(positions[1], to));
  }
  function nearest(event: MouseEvent): number {
    const { x, width } = track.current!.getBoundingClientRect();
    const distances = Array.from({ length: last + 1 }, (_, i) => Math.abs(placeOf(i) - (event.clientX - x) / width));
    return distances.indexOf(Math.min(...distances));
  }

  const [start, end] = positions.map(placeOf) as [number, number];
  const isClose = end - start < (isPhone.value ? 0.45 : 0.14);
  const names = [t("Earlier moment"), t("Later moment")];
  return (
    <div class="time-line">
      <div ref={track} onClick={(event) => event.target === track.current && move(0, nearest(event))}>
        <i class="between" style={{ left: `${start * 100}%`, width: `${(end - start) * 100}%` }} />
        {places.slice(1, -1).map((place) => (
          <i class="mark" style={left(place)} />
        ))}
        {(hasTimes ? ticksBetween(from, now, isPhone.value ? 3 : 7) : [])
          .filter(({ ms }) => placeOfTime(ms) > 0.03 && placeOfTime(ms) < 0.92)
          .map(({ ms, label }) => (
            <span class="tick" style={left(placeOfTime(ms))}>
              {label}
            </span>
          ))}
        {positions.map((position, side) => (
          <div
            class={`handle ${side === 0 ? "earlier" : "later"} ${placeOf(position) > 0.7 ? "at-end" : placeOf(position) < 0.2 ? "at-start" : ""}`}
            role="slider"
            tabindex={0}
            aria-label={names[side]}
            aria-valuemin={0}
            aria-valuemax={last}
            aria-valuenow={position}
            aria-valuetext={labelOf(position)}
            style={left(placeOf(position))}
            onPointerDown={(event) => event.currentTarget.setPointerCapture(event.pointerId)}
            onPointerMove={(event) =>
              event.currentTarget.hasPointerCapture(event.pointerId) && move(side, nearest(event))
            }
            onKeyDown={onKeys({
              ArrowLeft: () => move(side, position - 1),
              ArrowRight: () => move(side, position + 1),
              Home: () => move(side, 0),
              End: () => move(side, last),
            })}
          >
            {isClose && side === 1 && (
              <span>{[<b class="past">{labelOf(positions[0])}</b>, " – ", labelOf(position)]}</span>
            )}
            {!isClose && <span>{labelOf(position)}</span>}
          </div>
        ))}
      </div>
    </div>
  );
}

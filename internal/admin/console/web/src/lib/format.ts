// Numbers, sizes and times for people. Clocks have 24 hours, in the zone that the status line names.
import type { Time } from "../api/types";
import { t } from "../texts/texts";
import { zone } from "./preferences";
import { now } from "./timing";

const numbers = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const smallNumbers = new Intl.NumberFormat("en-US", { maximumFractionDigits: 1 });

export function count(n: number): string {
  return numbers.format(n);
}

/** measure writes a measured number. A small one has a decimal place. */
export function measure(n: number): string {
  return (n < 100 ? smallNumbers : numbers).format(n);
}

export function size(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${measure(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export function msOf(time: Time | number): number {
  return typeof time === "number" ? time : Date.parse(time);
}

/** offsetMS returns how far the chosen zone is ahead of UTC at a time. */
function offsetMS(ms: number): number {
  return zone.value === "utc" ? 0 : -new Date(ms).getTimezoneOffset() * 60_000;
}

export function zoneName(): string {
  const minutes = offsetMS(Date.now()) / 60_000;
  const [hours, rest] = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60];
  return minutes === 0 ? "UTC" : `UTC${minutes < 0 ? "−" : "+"}${hours}${rest ? ":" + rest : ""}`;
}

/** dateTime writes 2026-12-22 18:11:27. */
export function dateTime(time: Time | number): string {
  const ms = msOf(time);
  return new Date(ms + offsetMS(ms)).toISOString().slice(0, 19).replace("T", " ");
}

/** clock writes 18:11. */
export function clock(time: Time | number): string {
  return dateTime(time).slice(11, 16);
}

/** when writes 18:11:27 for today, 12-22 18:11 for this year, and else the year too. */
export function when(time: Time | number | undefined): string {
  if (time === undefined) return "–";
  const [text, today] = [dateTime(time), dateTime(Date.now())];
  if (text.startsWith(today.slice(0, 10))) return text.slice(11);
  return text.slice(text.startsWith(today.slice(0, 4)) ? 5 : 0, 16);
}

/** roughSpan writes a time span in its largest unit. */
export function roughSpan(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return t("{n} s", { n: seconds });
  if (seconds < 3600) return t("{n} min", { n: Math.floor(seconds / 60) });
  if (seconds < 86_400) return t("{n} h", { n: Math.floor(seconds / 3600) });
  return t("{n} d", { n: Math.floor(seconds / 86_400) });
}

/** span writes a time span. From an hour on it has two units. */
export function span(ms: number): string {
  const [unit, nextUnit] = ms < 86_400_000 ? [3_600_000, 60_000] : [86_400_000, 3_600_000];
  return ms > unit && ms % unit >= nextUnit ? `${roughSpan(ms)} ${roughSpan(ms % unit)}` : roughSpan(ms);
}

/** age returns the milliseconds since a time. A component that calls it is drawn again every second. */
export function age(time: Time | number): number {
  return Math.max(now.value, Date.now()) - msOf(time);
}

export function ago(time: Time | number): string {
  return t("{span} ago", { span: roughSpan(age(time)) });
}

/** ticksBetween returns up to n round times between two times, for an axis. */
export function ticksBetween(from: number, to: number, n: number): { ms: number; label: string }[] {
  const minutes = [1 / 12, 0.25, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880];
  const wanted = (to - from) / n / 60_000;
  const step = (minutes.find((m) => m >= wanted) ?? Math.ceil(wanted / 1440) * 1440) * 60_000;
  const [start, end] = step < 60_000 ? [11, 19] : step < 86_400_000 ? [11, 16] : [5, 10];
  const ticks = [];
  for (let ms = Math.ceil((from + offsetMS(from)) / step) * step - offsetMS(from); ms <= to; ms += step) {
    ticks.push({ ms, label: dateTime(ms).slice(start, end) });
  }
  return ticks;
}

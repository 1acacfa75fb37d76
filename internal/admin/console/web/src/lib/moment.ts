// Moments in addresses: a time of RFC 3339, "rev:" and a revision, or "before:" and the number of a change. None is
// relative to now, so a link shows the same tomorrow.
import type { Moment } from "../api/types";
import { t } from "../texts/texts";
import { count, dateTime, when } from "./format";
import { shellWord } from "./names";
import { zone } from "./preferences";

/** momentFields returns a moment as parameters of a request. */
export function momentFields(moment: string | undefined): Moment {
  const [, kind, number] = /^(rev|before):(\d+)$/.exec(moment ?? "") ?? [];
  if (kind) return { [kind]: Number(number) };
  return moment ? { at: moment } : {};
}

/** timeOf returns the time of a moment in milliseconds, if the moment is a time. */
export function timeOf(moment: string | undefined): number | undefined {
  const ms = Date.parse(momentFields(moment).at ?? "");
  return Number.isNaN(ms) ? undefined : ms;
}

export function momentAt(ms: number): string {
  return new Date(ms).toISOString().slice(0, 19) + "Z";
}

export function momentText(moment: string): string {
  const { rev, before } = momentFields(moment);
  if (rev) return t("revision {n}", { n: count(rev) });
  if (before) return t("before change {n}", { n: count(before) });
  return timeOf(moment) === undefined ? moment : when(timeOf(moment));
}

/** momentFlag returns the flag of okapi's commands for a moment, after a blank. */
export function momentFlag(moment: string | undefined): string {
  return Object.entries(momentFields(moment)).reduce((_, [flag, value]) => ` --${flag} ${shellWord(`${value}`)}`, "");
}

const unitMS: Record<string, number> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** typedTime returns the milliseconds of a time span ago, a time of today, a date or a Unix time; else NaN. */
function typedTime(text: string): number {
  const inZone = (local: string): number => Date.parse(zone.value === "utc" ? local + "Z" : local);
  const [, amount, unit] = /^(\d+) ?([smhd])(?:|ec|in|inutes?|econds?|ours?|ays?)(?: ago)?$/.exec(text) ?? [];
  if (unit) return Date.now() - Number(amount) * unitMS[unit]!;
  if (/^\d{10}(\d{3})?$/.test(text)) return Number(text.padEnd(13, "0"));
  if (/^\d\d?:\d\d(:\d\d)?$/.test(text)) {
    const onDayOf = (ms: number): number => inZone(dateTime(ms).slice(0, 10) + "T" + text.replace(/^\d:/, "0$&"));
    const today = onDayOf(Date.now());
    return today > Date.now() ? onDayOf(today - unitMS.d!) : today;
  }
  if (/^\d\d-\d\d /.test(text)) return typedTime(dateTime(Date.now()).slice(0, 5) + text);
  if (/^\d{4}-\d\d-\d\d$/.test(text)) return inZone(text + "T00:00");
  if (/^\d{4}-\d\d-\d\d[ T][\d:.]+$/.test(text)) return inZone(text.replace(" ", "T"));
  return /^\d{4}-\d\d-\d\dT/.test(text) ? Date.parse(text) : NaN;
}

/** parseMoment reads what a user has typed. It returns undefined if that is no moment of the past. */
export function parseMoment(typed: string): string | undefined {
  const text = typed.trim();
  const [, word, number] = /^(rev|revision|before|)[ :]?([1-9][\d,]*)$/.exec(text) ?? [];
  const ms = typedTime(text);
  if (ms > 0) return ms <= Date.now() ? momentAt(ms) : undefined;
  return number && `${word === "before" ? "before" : "rev"}:${number.replaceAll(",", "")}`;
}

// What the dialogs of jobs have in common.
import type { JSX } from "preact";
import { loadAgain } from "../api/connection";
import { Failure } from "../api/failure";
import { runJob, type JobKind, type JobReport } from "../api/items";
import type { Job, Name } from "../api/types";
import { count } from "../lib/format";
import { lastPartOf, visible } from "../lib/names";
import { FullName } from "../parts/name";
import { t } from "../texts/texts";

export function changesOf({ progress }: JobReport): number {
  return progress.created + progress.changed + progress.removed;
}

/** wordToType returns what a user has to type before a job changes very many items. */
export function wordToType(name: Name, changes: number): string | undefined {
  return changes > 1000 ? visible(lastPartOf(name)).trim() : undefined;
}

/**
 * runAsPlanned runs a job whose dry run the user has seen. It touches no other items. It throws if the job has
 * skipped more items than that dry run.
 */
export async function runAsPlanned(
  kind: JobKind,
  job: Job,
  plan: JobReport,
  show: (report: JobReport) => void,
): Promise<JobReport> {
  // A member of an earlier release names no plan.
  const asOf = !plan.progress.plan && (kind === "restore" || kind === "remove") ? plan.progress.as_of : undefined;
  try {
    const report = await runJob(kind, { ...job, plan: plan.progress.plan, as_of: asOf }, show);
    if (report.progress.done && report.progress.left <= plan.progress.left) return report;
    const done = t("Only a part was done. Changed items: {n}.", { n: count(changesOf(report)) });
    const unexpected = report.left.find((left) => !plan.left.some((known) => known.name === left.name));
    throw new Failure({
      code: "partly-done",
      error: unexpected ? `${done} ${visible(unexpected.name)}: ${unexpected.why}` : done,
    });
  } finally {
    loadAgain();
  }
}

/** LeftItems lists the first items that a job leaves as they are. */
export function LeftItems({ report }: { report?: JobReport }): JSX.Element | null {
  if (!report?.progress.left) return null;
  return (
    <div class="dim">
      <p>{t("Items that are skipped: {n}", { n: count(report.progress.left) })}</p>
      <ul>
        {report.left.slice(0, 5).map((left) => (
          <li class={left.refused ? "warn" : undefined}>
            <FullName name={left.name} />: {left.why}
          </li>
        ))}
      </ul>
    </div>
  );
}

export function JobProgress({ report }: { report?: JobReport }): JSX.Element | null {
  if (!report?.progress.total) return null;
  return <progress aria-label={t("Progress")} max={report.progress.total} value={changesOf(report)} />;
}

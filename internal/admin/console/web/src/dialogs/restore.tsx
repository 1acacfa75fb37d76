import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clusterName } from "../api/connection";
import { runJob, type JobReport } from "../api/items";
import { list } from "../api/request";
import type { Difference, Job, Name, Span, Undo } from "../api/types";
import { count } from "../lib/format";
import { useLoad } from "../lib/load";
import { momentFields, momentFlag, momentText } from "../lib/moment";
import { shellWord } from "../lib/names";
import { go, link } from "../lib/route";
import { Dialog, openDialog } from "../parts/dialog";
import { Differences } from "../parts/difference";
import { FullName } from "../parts/name";
import { FailureLine, Loading } from "../parts/states";
import { toast } from "../parts/toast";
import { t, tx } from "../texts/texts";
import { changesOf, JobProgress, LeftItems, runAsPlanned, wordToType } from "./job";

interface RestoreProps {
  name: Name;
  moment: string;
  /** label is the moment for people, if there is a better text than its own. */
  label?: string;
  recursive: boolean;
  /** undoes has the changes to take back, which begin at the moment. Others stay. */
  undoes?: Span[];
}

interface Preview {
  plan: JobReport;
  differences: Difference[];
}

/** undoAction returns what opens the dialog that takes back a job, if that has changed something. */
export function undoAction(undo?: Undo): (() => void) | undefined {
  if (!undo?.names || !undo.changes) return undefined;
  const { names, recursive = false, changes } = undo;
  const moment = `before:${changes[0]!.first}`;
  return () => openDialog(<RestoreDialog name={names[0]!} recursive={recursive} moment={moment} undoes={changes} />);
}

function jobOf({ name, moment, recursive, undoes }: RestoreProps): Job {
  return undoes ? { name, recursive, undo: undoes } : { name, recursive, ...momentFields(moment) };
}

/** undoFlags returns the flags that limit a restore to some changes. */
function undoFlags(changes?: Span[]): string {
  if (!changes) return "";
  const gaps = changes.slice(1).map((span, i) => `${changes[i]!.last + 1}-${span.first - 1}`);
  return ` --through ${changes.at(-1)!.last}` + (gaps.length ? ` --except ${gaps.join(",")}` : "");
}

/** loadPreview finds out what a restore would change, with the values of the first items. */
async function loadPreview(props: RestoreProps, stop: AbortSignal): Promise<Preview> {
  const plan = await runJob("restore", { ...jobOf(props), dry_run: true }, () => {}, stop);
  const from = `before:${plan.progress.from}`;
  async function withValues({ name, what }: Difference): Promise<Difference> {
    const [since] = await list<Difference>({ path: "diff", query: { name, from, decode: true }, stop });
    return { name, what, was: since?.is, is: since?.was };
  }
  return { plan, differences: await Promise.all(plan.first.map(withValues)) };
}

/** RestoreDialog shows what a restore would change, and then changes no more than that. */
export function RestoreDialog(props: RestoreProps): JSX.Element {
  const { name, moment, recursive, undoes, label = momentText(moment) } = props;
  const { data, failure } = useLoad("preview", (stop) => loadPreview(props, stop));
  const [running, setRunning] = useState<JobReport>();
  const changes = data ? changesOf(data.plan) : 0;
  const values = { name: <FullName name={name} />, moment: label, cluster: clusterName.value };

  async function restore(): Promise<void> {
    const job = undoes ? jobOf(props) : { name, recursive, before: data!.plan.progress.from };
    const { undo, left } = await runAsPlanned("restore", job, data!.plan, setRunning);
    if (!undoes) go(link("data", name, { at: undefined }));
    const isPart = left.some((one) => one.refused);
    toast(
      isPart ? t("Restored in part: some items were skipped.") : t("Restored on {cluster}.", values),
      name,
      undoAction(undo),
    );
  }

  const title = recursive
    ? tx("Restore {name} and all below it to {moment}?", values)
    : tx("Restore {name} to {moment}?", values);
  const { created = 0, changed = 0, removed = 0 } = data?.plan.progress ?? {};
  return (
    <Dialog
      title={undoes ? tx("Undo this change of {name}?", values) : title}
      command={`restore ${recursive ? "-r " : ""}${shellWord(name)}${momentFlag(moment)}${undoFlags(undoes)}`}
      button={undoes ? t("Undo on {cluster}", values) : t("Restore on {cluster}", values)}
      tone="past"
      disabled={changes === 0}
      mustType={wordToType(name, changes)}
      act={restore}
    >
      {!data && (failure ? <FailureLine failure={failure} /> : <Loading />)}
      {data && changes === 0 && <p class="mid">{t("Nothing would change.")}</p>}
      {data && changes > 0 && (
        <>
          <p class="mid">
            {t("To create: {created}. To change: {changed}. To remove: {removed}.", {
              created: count(created),
              changed: count(changed),
              removed: count(removed),
            })}{" "}
            {undoes
              ? t("An item that somebody has changed since is skipped.")
              : t("It appears in the history as yours, and can be undone.")}
          </p>
          {created > 0 && <p class="dim">{t("Versions and times will be new.")}</p>}
          <div class="preview" tabindex={0} role="group" aria-label={t("What will change")}>
            <Differences top={name} all={data.differences} isStacked />
            {changes > data.differences.length && (
              <div class="fold">{t("and {n} more", { n: count(changes - data.differences.length) })}</div>
            )}
          </div>
        </>
      )}
      <LeftItems report={data?.plan} />
      <JobProgress report={running} />
    </Dialog>
  );
}

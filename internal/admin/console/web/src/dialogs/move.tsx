import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clusterName } from "../api/connection";
import { runJob, type JobReport } from "../api/items";
import type { Name } from "../api/types";
import { count } from "../lib/format";
import { useLoad, useDebounced } from "../lib/load";
import { shellWord } from "../lib/names";
import { go, link } from "../lib/route";
import { Dialog, Field } from "../parts/dialog";
import { FullName } from "../parts/name";
import { FailureLine } from "../parts/states";
import { toast } from "../parts/toast";
import { t, tx } from "../texts/texts";
import { JobProgress, LeftItems, runAsPlanned, wordToType } from "./job";

/** MoveDialog moves or copies an item and all below it to a name that is free. */
export function MoveDialog({ name, kind }: { name: Name; kind: "move" | "copy" }): JSX.Element {
  const [typed, setTyped] = useState(name);
  // As in the command, a slash at the end means "into".
  const to = typed.endsWith("/") ? typed + name.replace(/^key:/, "").split("/").at(-1)! : typed;
  const [running, setRunning] = useState<JobReport>();
  const debounced = useDebounced(to);
  const job = { name, to, recursive: true };
  const isPlanned = debounced === to && to !== name && to !== "" && !running;
  const { data: plan, failure } = useLoad(isPlanned ? to : undefined, (stop) =>
    runJob(kind, { ...job, dry_run: true }, () => {}, stop),
  );
  const created = plan?.progress.created ?? 0;
  const cluster = clusterName.value;

  async function run(): Promise<void> {
    await runAsPlanned(kind, job, plan!, setRunning).finally(() => setRunning(undefined));
    go(link("data", to));
    toast(kind === "move" ? t("Moved on {cluster}.", { cluster }) : t("Copied on {cluster}.", { cluster }), to);
  }

  const values = { name: <FullName name={name} /> };
  return (
    <Dialog
      title={kind === "move" ? tx("Rename or move {name}", values) : tx("Copy {name}", values)}
      command={`${kind === "move" ? "mv" : "cp -r"} ${shellWord(name)} ${shellWord(to)}`}
      button={kind === "move" ? t("Move on {cluster}", { cluster }) : t("Copy on {cluster}", { cluster })}
      disabled={created === 0}
      mustType={kind === "move" ? wordToType(name, created) : undefined}
      act={run}
    >
      <Field label={t("New name")} value={typed} onInput={setTyped} isCode />
      {plan && created === 0 && <p class="warn">{t("Nothing can be put at the new name.")}</p>}
      {created > 0 && <p class="mid">{t("Items that will be at the new name: {n}", { n: count(created) })}</p>}
      {created > 0 && <p class="dim">{t("Versions and times will be new.")}</p>}
      <FailureLine failure={failure} />
      <LeftItems report={plan} />
      <JobProgress report={running} />
    </Dialog>
  );
}

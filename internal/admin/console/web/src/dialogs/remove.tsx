import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clusterName } from "../api/connection";
import { hasHistory, runJob, type JobReport } from "../api/items";
import type { Item } from "../api/types";
import { count } from "../lib/format";
import { useLoad } from "../lib/load";
import { shellWord } from "../lib/names";
import { Dialog } from "../parts/dialog";
import { FullName, ShortName } from "../parts/name";
import { FailureLine, Loading } from "../parts/states";
import { toast } from "../parts/toast";
import { t, tx } from "../texts/texts";
import { JobProgress, LeftItems, runAsPlanned, wordToType } from "./job";
import { undoAction } from "./restore";

/** namesMax is how many items are listed. */
const namesMax = 5;

/** RemoveDialog shows what would go with an item, and removes it. */
export function RemoveDialog({ item }: { item: Item }): JSX.Element {
  const { name } = item;
  // Without children now, it is not recursive. Then a child that comes meanwhile is not removed unseen.
  const recursive = !!item.children || item.kind === "folder";
  const { data, failure } = useLoad<JobReport>("removal", (stop, show) =>
    runJob("remove", { name, recursive, dry_run: true }, show, stop),
  );
  const [running, setRunning] = useState<JobReport>();
  const removed = data?.progress.removed ?? 0;
  const canRestore = hasHistory() && !!data && data.ephemeral + data.denied < removed;

  async function remove(): Promise<void> {
    const { undo } = await runAsPlanned("remove", { name, recursive }, data!, setRunning);
    toast(
      t("Removed from {cluster}.", { cluster: clusterName.value }),
      name,
      undoAction(canRestore ? undo : undefined),
    );
  }

  const values = { name: <FullName name={name} /> };
  return (
    <Dialog
      title={recursive ? tx("Remove {name} and all below it?", values) : tx("Remove {name}?", values)}
      command={`rm ${recursive ? "-r " : ""}${shellWord(name)}`}
      button={t("Remove {n} from {cluster}", { n: count(removed), cluster: clusterName.value })}
      tone="danger"
      disabled={!data?.progress.done || removed === 0}
      mustType={wordToType(name, removed)}
      act={remove}
    >
      {!data && !failure && <Loading />}
      <FailureLine failure={failure} />
      {data && recursive && (
        <ul class="lines">
          {data.first.slice(0, namesMax).map((change) => (
            <li>
              <ShortName name={change.name} />
            </li>
          ))}
          {removed > namesMax && <li class="dim">{t("and {n} more", { n: count(removed - namesMax) })}</li>}
        </ul>
      )}
      {!!data?.ephemeral && (
        <p class="warn">
          {t(
            "Items that belong to running clients: {n}. No restore brings these back. If one of them is a lock, two clients may then hold it at once.",
            { n: count(data.ephemeral) },
          )}
        </p>
      )}
      {!!data?.denied && (
        <p class="warn">
          {t("Items that you may not read: {n}. Only somebody who may read them can restore them.", {
            n: count(data.denied),
          })}
        </p>
      )}
      {canRestore && (
        <p class="mid">
          {data.ephemeral + data.denied > 0
            ? t("You can restore the others as long as the history has them.")
            : t("You can restore it as long as the history has it.")}
        </p>
      )}
      {!hasHistory() && <p class="warn">{t("This server keeps no history, so this cannot be undone.")}</p>}
      <LeftItems report={data} />
      <JobProgress report={running} />
    </Dialog>
  );
}

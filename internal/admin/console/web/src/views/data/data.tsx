// The view of znodes and keys: a list of names, and the selected item.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { startNames } from "../../api/items";
import { onKeys } from "../../lib/shortcuts";
import { isPhone, stored } from "../../lib/preferences";
import { route } from "../../lib/route";
import { t } from "../../texts/texts";
import { ItemPane } from "./item";
import { Tree } from "./tree";

/** lastName is the item that was shown last. The view comes back to it. */
export const lastName = signal("");

const treeWidth = stored<string>("tree-width", "");
const [treeWidthMin, treeWidthMax] = [200, 640];

/** Divider changes the width of the list. */
function Divider(): JSX.Element {
  const width = Number(treeWidth.value) || 312;
  const resize = (to: number): void =>
    void (treeWidth.value = String(Math.max(treeWidthMin, Math.min(treeWidthMax, to))));
  return (
    <div
      class="divider"
      role="separator"
      tabindex={0}
      aria-label={t("Width of the list")}
      aria-orientation="vertical"
      aria-valuemin={treeWidthMin}
      aria-valuemax={treeWidthMax}
      aria-valuenow={width}
      onPointerDown={(event) => (event.preventDefault(), event.currentTarget.setPointerCapture(event.pointerId))}
      onPointerMove={(event) =>
        event.currentTarget.hasPointerCapture(event.pointerId) && resize(Math.round(event.clientX))
      }
      onKeyDown={onKeys({ ArrowLeft: () => resize(width - 20), ArrowRight: () => resize(width + 20) })}
    />
  );
}

export function DataView(): JSX.Element {
  const chosen = route.value.name;
  const name = chosen || (isPhone.value ? "" : startNames()[0]!);
  useLayoutEffect(() => void (lastName.value = chosen), [chosen]);
  return (
    <div
      class={chosen ? "data has-item" : "data"}
      style={{ "--tree-width": treeWidth.value ? `${treeWidth.value}px` : undefined }}
    >
      <nav class="names" aria-label={t("Names")}>
        <Tree selected={name} />
        <Divider />
      </nav>
      <section class="item" aria-label={t("Selected item")}>
        {name && <ItemPane key={name} name={name} />}
      </section>
    </div>
  );
}

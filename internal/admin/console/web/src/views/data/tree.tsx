// The list on the left: znodes or keys as a tree, or what a search has found.
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { report } from "../../api/cluster";
import { generation } from "../../api/connection";
import { search, tops, type Found } from "../../api/items";
import type { Name } from "../../api/types";
import { CreateDialog } from "../../dialogs/write";
import { searchedText } from "../../frame/search";
import { count } from "../../lib/format";
import { onKeys, useShortcuts } from "../../lib/shortcuts";
import { useLoad, useDebounced } from "../../lib/load";
import { momentFields } from "../../lib/moment";
import { branchesAbove, parentOf, prefixOf, relativeTo, topOf, visible } from "../../lib/names";
import { isPhone } from "../../lib/preferences";
import { go, goInPlace, link, moment } from "../../lib/route";
import { isVisible } from "../../lib/timing";
import { Choice, Counted, Filter } from "../../parts/controls";
import { openDialog } from "../../parts/dialog";
import { Icon } from "../../parts/icon";
import { ShortName } from "../../parts/name";
import { scrollToRow, useWindow } from "../../parts/window";
import { t } from "../../texts/texts";
import {
  branchesVersion,
  branchOf,
  endLoads,
  loadMore,
  openNames,
  reload,
  rowsOf,
  setOpen,
  type Row,
} from "./branches";

/** sharedFolder returns the length of the folder that two keys have in common. */
function sharedFolder(key: string, above: string): number {
  let shared = 0;
  for (let i = 0; i < key.length - 1 && key[i] === above[i]; i++) if (key[i] === "/") shared = i + 1;
  return shared;
}

function RowText({ row, above, isTree }: { row: Row; above?: Row; isTree: boolean }): JSX.Element {
  const { name, item } = row;
  if (row.type === "more") {
    const failure = branchOf(name)?.failure;
    return (
      <span class="cut" title={failure?.message}>
        {failure ? (failure.isDenied ? t("You may not read this.") : failure.message) : t("Loading")}
      </span>
    );
  }
  const plain = (text = ""): string => text.replace(/^key:/, "");
  return (
    <>
      {isTree ? (
        <ShortName name={row.depth === 0 ? plain(name) : relativeTo(branchesAbove(name).at(-1)!, name)} />
      ) : (
        <ShortName name={plain(name)} dimmed={sharedFolder(plain(name), plain(above?.name))} />
      )}
      {item?.owner && <Icon name="ephemeral" label={t("ephemeral")} />}
      {item?.denied && <Icon name="locks" label={t("You may not read this.")} />}
      <span class="tree-note">{row.type === "removed" ? t("removed") : !!item?.children && count(item.children)}</span>
    </>
  );
}

interface RowsProps {
  label: string;
  rows: Row[];
  selected: Name;
  isTree: boolean;
}

function Rows({ label, rows, selected, isTree }: RowsProps): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const rowHeight = isPhone.value ? 40 : 24;
  const { first, end, top } = useWindow(box, rows.length, rowHeight);
  const inView = rows.slice(first, end);
  const at = useMemo(() => rows.findIndex((row) => row.name === selected && row.type !== "more"), [rows, selected]);
  useEffect(() => inView.forEach((row) => row.type === "more" && loadMore(row.name)));
  useLayoutEffect(() => void (at >= 0 && scrollToRow(box.current!, at, rowHeight)), [selected, at >= 0]);

  const current = rows[at];
  const select = (name: Name | undefined): void => void (name && goInPlace(link("data", name)));
  function move(step: number): void {
    const next = rows[at + step];
    select(next?.type !== "more" ? next?.name : step < 0 ? rows[at - 2]?.name : undefined);
  }
  const arrows = {
    ArrowDown: () => move(1),
    ArrowUp: () => move(-1),
    ArrowRight: isTree && (() => (current?.isOpen === false ? setOpen([selected], true) : current?.isOpen && move(1))),
    ArrowLeft:
      isTree && (() => (current?.isOpen ? setOpen([selected], false) : select(branchesAbove(selected).at(-1)))),
  };
  useShortcuts({ ...arrows, j: arrows.ArrowDown, k: arrows.ArrowUp });

  function click(row: Row, event: MouseEvent): void {
    const onArrow = !!(event.target as Element).closest(".tree-arrow") && row.isOpen !== undefined;
    if (row.isOpen !== undefined) setOpen([row.name], !onArrow || !row.isOpen);
    if (!onArrow && row.type !== "more") go(link("data", row.name));
  }

  const topRow = rows[top];
  const parent =
    isTree && top > 0 && topRow && topRow.depth > 1
      ? topRow.type === "more"
        ? topRow.name
        : parentOf(topRow.name)
      : undefined;
  return (
    <>
      {parent && (
        <button
          class="tree-parent tree-row"
          title={t("Close")}
          onClick={() => (setOpen([parent], false), select(parent))}
        >
          <span class="tree-arrow">▾</span>
          <ShortName name={parent} />
        </button>
      )}
      <div
        class="tree"
        ref={box}
        tabindex={0}
        role={rows.length === 0 ? "group" : isTree ? "tree" : "listbox"}
        aria-label={label}
        aria-activedescendant={at >= first && at < end ? `row-${at}` : undefined}
        onKeyDown={onKeys({
          ...arrows,
          Enter: () => current?.isOpen !== undefined && setOpen([selected], !current.isOpen),
        })}
      >
        <div role="none" style={{ height: `${rows.length * rowHeight}px` }}>
          {inView.map((row, i) => (
            <div
              key={row.type + row.name}
              id={`row-${first + i}`}
              class={row.type === "item" ? "tree-row" : "tree-row absent"}
              role={isTree ? "treeitem" : "option"}
              aria-level={isTree ? row.depth + 1 : undefined}
              aria-expanded={row.isOpen}
              aria-selected={first + i === at}
              title={row.type === "more" ? undefined : visible(row.name)}
              style={{ top: `${(first + i) * rowHeight}px`, paddingLeft: `${8 + Math.min(row.depth, 12) * 14}px` }}
              onClick={(event) => click(row, event)}
            >
              {isTree && (
                <span class="tree-arrow" aria-hidden="true">
                  {row.isOpen !== undefined && (row.isOpen ? "▾" : "▸")}
                </span>
              )}
              <RowText row={row} above={rows[first + i - 1]} isTree={isTree} />
            </div>
          ))}
        </div>
      </div>
    </>
  );
}

/** openedLevelsMax limits the levels that open by themselves. Each takes a request, and browsers refuse too many. */
const openedLevelsMax = 20;

/** useBranches keeps the loaded branches up to date, and opens the way to the selected name. */
function useBranches(selected: Name): void {
  useLayoutEffect(() => endLoads, [moment.value]);
  useLayoutEffect(() => {
    if (!selected) return;
    const above = branchesAbove(selected).slice(0, openedLevelsMax);
    setOpen(above, true);
    for (const name of above) if (!branchOf(name)) loadMore(name);
  }, [selected, moment.value]);
  useEffect(() => reload(false), [generation.value]);
  useEffect(() => {
    const timer = isVisible.value && !moment.value ? setInterval(() => reload(true), 5000) : undefined;
    return () => clearInterval(timer);
  }, [isVisible.value, moment.value]);
}

export function Tree({ selected }: { selected: Name }): JSX.Element {
  const [top, setTop] = useState(selected ? topOf(selected) : tops()[0]!);
  const [filter, setFilter] = useState("");
  useLayoutEffect(() => void (selected && setTop(topOf(selected))), [selected]);
  useBranches(selected);
  const query = { text: useDebounced(filter), values: false, limit: 1000, ...momentFields(moment.value) };
  const found = useLoad<Found>(query.text ? top + JSON.stringify(query) : undefined, (stop, show) =>
    search([top], query, stop, show),
  );
  const rows = useMemo(
    () =>
      query.text
        ? (found.data?.hits ?? []).map(({ name }): Row => ({ name, depth: 0, type: "item" }))
        : rowsOf(top, selected),
    [top, selected, query.text, found.data, branchesVersion(), openNames.value, moment.value],
  );
  const choose = (name: Name): void => (setTop(name), setFilter(""));
  useShortcuts({ z: tops().length > 1 && (() => choose(top === "/" ? "key:" : "/")) });

  const cluster = moment.value ? undefined : report.value?.cluster;
  const [isZnodes, znodes, keys] = [top === "/", t("Znodes"), t("Keys")];
  const options: [Name, JSX.Element][] = [
    ["/", <Counted text={znodes} count={cluster && count(cluster.znodes)} />],
    ["key:", <Counted text={keys} count={cluster && cluster.keys >= 0 && count(cluster.keys)} />],
  ];
  return (
    <>
      <header>
        <Choice
          label={t("What to list")}
          options={options.filter(([name]) => tops().includes(name))}
          chosen={top}
          onChoose={choose}
        />
        <div class="row">
          <Filter
            label={isZnodes ? t("Find znodes by name") : t("Find keys by name")}
            value={filter}
            onInput={setFilter}
          />
          {!moment.value && (
            <button
              class="button"
              onClick={() =>
                openDialog(
                  <CreateDialog initial={selected && topOf(selected) === top ? prefixOf(parentOf(selected)) : top} />,
                )
              }
            >
              {t("New…")}
            </button>
          )}
        </div>
      </header>
      {!query.text && rows.length === 0 && <p class="note">{t("There are no keys.")}</p>}
      <Rows
        key={top + !!query.text}
        label={isZnodes ? znodes : keys}
        rows={rows}
        selected={selected}
        isTree={!query.text}
      />
      {query.text && (
        <p class="searched" role="status">
          {found.failure?.message ?? searchedText(found.data)}
        </p>
      )}
    </>
  );
}

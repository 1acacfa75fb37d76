import type { ComponentChild, ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { onKeys, useShortcuts, type Shortcuts } from "../lib/shortcuts";
import { isPhone } from "../lib/preferences";
import { go, goInPlace } from "../lib/route";
import { scrollToRow, useWindow } from "./window";

export interface Column<Row> {
  title: string;
  cell: (row: Row) => ComponentChild;
  /** width is in pixels. Columns without one share the rest. */
  width?: number;
  /**
   * class may have number, not-phone and only-wide. On a phone, a column with lead is the first line, and a column with
   * titled is shown with its title.
   */
  class?: string;
}

interface TableProps<Row> {
  label: string;
  rows: Row[];
  columns: Column<Row>[];
  keyOf: (row: Row) => string;
  /** linkOf returns where a click on a row leads. */
  linkOf: (row: Row) => string;
  /** selected is the row whose details are shown. The keys then select, and else they move a mark. */
  selected?: Row;
  classOf?: (row: Row) => string;
  /** onEnd is called when the last row comes into view. */
  onEnd?: () => void;
  /** isMain says that the table takes the keys wherever the focus is. */
  isMain?: boolean;
  /** children stand below the rows. */
  children?: ComponentChildren;
}

/** Table is a table of any length that scrolls. On a phone each row has two lines. */
export function Table<Row>({ rows, columns, keyOf, linkOf, selected, ...props }: TableProps<Row>): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const rowHeight = isPhone.value ? 66 : 30;
  const { first, end } = useWindow(box, rows.length, rowHeight);
  const [marked, setMarked] = useState<string>();
  const current = selected ? keyOf(selected) : marked;
  useEffect(() => void (end === rows.length && props.onEnd?.()), [end, rows.length]);
  // Tab reaches only the controls of the current row. Otherwise it would never get past a list that loads more.
  useLayoutEffect(() => {
    for (const control of box.current!.querySelectorAll<HTMLElement>("tbody :is(a, button)")) {
      if (control.closest("[aria-current=true]")) control.removeAttribute("tabindex");
      else control.tabIndex = -1;
    }
  });

  function move(step: number): void {
    const index = Math.max(0, Math.min(rows.length - 1, rows.findIndex((row) => keyOf(row) === current) + step));
    const row = rows[index];
    if (!row) return;
    if (selected) goInPlace(linkOf(row));
    else setMarked(keyOf(row));
    box.current!.focus();
    scrollToRow(box.current!, index, rowHeight);
  }
  function openCurrent(): void {
    const row = rows.find((one) => keyOf(one) === current);
    if (row) go(linkOf(row));
  }
  const keys: Shortcuts = { j: () => move(1), k: () => move(-1), ArrowDown: () => move(1), ArrowUp: () => move(-1) };
  useShortcuts(props.isMain ? keys : {});
  const isControl = (event: Event): boolean => !!(event.target as Element).closest("a, button");

  return (
    <div
      class="table-box"
      ref={box}
      role="group"
      aria-label={props.label}
      tabindex={0}
      onKeyDown={(event) => onKeys({ ...keys, Enter: !isControl(event) && openCurrent })(event)}
    >
      <table class="rows" aria-rowcount={rows.length + 1}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th class={column.class} style={{ width: column.width && `${column.width}px` }}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          <tr class="gap" aria-hidden="true" style={{ height: `${first * rowHeight}px` }} />
          {rows.slice(first, end).map((row, i) => (
            <tr
              key={keyOf(row)}
              class={props.classOf?.(row)}
              aria-rowindex={first + i + 2}
              aria-current={keyOf(row) === current}
              onClick={(event) => isControl(event) || getSelection()?.toString() || go(linkOf(row))}
            >
              {columns.map((column) => (
                <td class={column.class} data-label={column.title}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
          <tr class="gap" aria-hidden="true" style={{ height: `${(rows.length - end) * rowHeight}px` }} />
        </tbody>
      </table>
      {props.children}
    </div>
  );
}

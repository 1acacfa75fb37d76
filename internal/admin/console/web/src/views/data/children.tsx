// The children of a znode, or the keys of a folder. More are loaded while the user scrolls.
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { generation } from "../../api/connection";
import { listItems } from "../../api/items";
import type { Item } from "../../api/types";
import { count, size, when } from "../../lib/format";
import { useLoad, useDebounced } from "../../lib/load";
import { momentFlag } from "../../lib/moment";
import { authorOf, isZnode, prefixOf, relativeTo, shellWord } from "../../lib/names";
import { link, moment } from "../../lib/route";
import { useCommand } from "../../parts/command";
import { Filter } from "../../parts/controls";
import { NameLink } from "../../parts/name";
import { FailureLine, Pending } from "../../parts/states";
import { Table, type Column } from "../../parts/table";
import { t } from "../../texts/texts";
import { pageItems } from "./branches";

function columnsOf(parent: Item): Column<Item>[] {
  const ifKnown = (item: Item, text: string): string => (item.denied || item.kind === "folder" ? "" : text);
  return [
    {
      title: t("Name"),
      class: "lead",
      cell: (item) => <NameLink name={item.name} shown={relativeTo(parent.name, item.name)} />,
    },
    {
      title: t("Children"),
      width: 100,
      class: "number mid not-phone",
      cell: (item) => !!item.children && count(item.children),
    },
    {
      title: t("Size"),
      width: 110,
      class: "number",
      cell: (item) => (item.denied ? t("not readable") : ifKnown(item, size(item.size))),
    },
    { title: t("Version"), width: 90, class: "number not-phone", cell: (item) => ifKnown(item, count(item.version)) },
    { title: t("Changed"), width: 130, cell: (item) => item.changed_at && when(item.changed_at) },
    { title: t("By"), width: 130, class: "mid", cell: (item) => <bdi>{authorOf(item.by).who}</bdi> },
  ];
}

/** patternOf returns the pattern for what a user has typed. A text without wildcards may be anywhere in the name. */
function patternOf(text: string): string | undefined {
  return text === "" ? undefined : /[*?[]/.test(text) ? text : `*${text.replaceAll("\\", "\\\\")}*`;
}

export function ChildrenTab({ item }: { item: Item }): JSX.Element {
  const [filter, setFilter] = useState("");
  const [pages, setPages] = useState(1);
  const [at, match] = [moment.value, patternOf(useDebounced(filter))];
  const key = `${at} ${match}`;
  // The loaded items stay when the next page comes, but not after a write of this page.
  const source = `${key} ${generation.value}`;
  const loaded = useRef({ source, items: [] as Item[] });
  const { data, failure } = useLoad(
    key,
    async (stop) => {
      const kept = loaded.current.source === source ? loaded.current.items : [];
      const query = { depth: 1, limit: pageItems, match, after: kept.at(-1)?.name };
      const page = await listItems(isZnode(item.name) ? item.name : prefixOf(item.name), at, query, stop);
      loaded.current = { source, items: kept.concat(page) };
      return { items: loaded.current.items, isComplete: page.length < pageItems };
    },
    { version: pages },
  );
  useCommand(`ls -l ${shellWord(item.name)}${momentFlag(at)}`);
  return (
    <div class="column">
      <div class="toolbar">
        <Filter label={t("Names like *.json")} value={filter} onInput={setFilter} />
        {data && !data.isComplete && (
          <span class="dim cut">{t("The first {n}. More come as you scroll.", { n: count(data.items.length) })}</span>
        )}
      </div>
      {!data && <Pending failure={failure} />}
      {data && (
        <Table
          label={t("Children")}
          rows={data.items}
          columns={columnsOf(item)}
          keyOf={(child) => child.name}
          linkOf={(child) => link("data", child.name)}
          onEnd={() => data.isComplete || setPages(pages + 1)}
        >
          {data.items.length === 0 && <p class="note">{match ? t("No name fits.") : t("There are no keys.")}</p>}
          <FailureLine failure={failure} />
        </Table>
      )}
    </div>
  );
}

// One item: its name, what can be done with it, and its tabs.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { settings } from "../../api/connection";
import { token, zooKeeperUser } from "../../api/credentials";
import { asFailure } from "../../api/failure";
import { hasHistory, isPartlyReadable, listItems, readItem, watch } from "../../api/items";
import type { Item, Name } from "../../api/types";
import { MoveDialog } from "../../dialogs/move";
import { RemoveDialog } from "../../dialogs/remove";
import { RestoreDialog } from "../../dialogs/restore";
import { CreateDialog, ReplaceByFileDialog } from "../../dialogs/write";
import { ago, count, dateTime, size } from "../../lib/format";
import { useShortcuts } from "../../lib/shortcuts";
import { useLoad } from "../../lib/load";
import { ancestorsOf, isZnode, lastPartOf, prefixOf, topOf, visible } from "../../lib/names";
import { go, link, moment, route } from "../../lib/route";
import { isVisible, sleep } from "../../lib/timing";
import { bytesOf, download, hasValue } from "../../lib/values";
import { authorText } from "../../parts/change";
import { copy, CopyButton } from "../../parts/command";
import { Counted } from "../../parts/controls";
import { Menu, openDialog } from "../../parts/dialog";
import { Icon } from "../../parts/icon";
import { FullName, inOrder } from "../../parts/name";
import { Pending } from "../../parts/states";
import { t, tx, word } from "../../texts/texts";
import { ownerLink } from "../sessions";
import { Denied, Missing } from "./absent";
import { AccessTab } from "./access";
import { ChildrenTab } from "./children";
import { draftBase, Editor, isEditable } from "./editor";
import { HistoryTab } from "./history";
import { ValueTab } from "./value";

/** loadItem returns an item, or null if there is none. A name with keys below it counts as a folder. */
async function loadItem(name: Name, at: string | undefined, stop: AbortSignal): Promise<Item | null> {
  const folder: Item = { name, kind: "folder", value: null, size: 0, version: 0 };
  if (name === "key:") return folder;
  const item = await readItem(name, at, stop).catch((error: unknown) =>
    asFailure(error).code === "permission-denied" && isPartlyReadable(name) ? folder : Promise.reject(error),
  );
  if (item || isZnode(name)) return item ?? null;
  const below = await listItems(prefixOf(name), at, { limit: 1 }, stop);
  return below.length > 0 ? folder : null;
}

/** useChanges returns a number that grows when an item changes, at most once a second. */
function useChanges(name: Name): number {
  const [changes, setChanges] = useState(0);
  useEffect(() => {
    if (!isVisible.value || moment.value || name === "key:") return;
    const control = new AbortController();
    const changed = (): Promise<void> => (setChanges((n) => n + 1), sleep(1000, control.signal));
    // It waits first, so that going through a list does not begin a watch for each row.
    sleep(400, control.signal)
      .then(() => watch(name, {}, control.signal, changed, changed))
      .catch(() => {}); // Loading the item meets the same failure, and shows it.
    return () => control.abort();
  }, [isVisible.value, moment.value, token.value, zooKeeperUser.value]);
  return changes;
}

/** linkedAncestorsMax is how many of the names above an item have a link of their own in its heading. */
const linkedAncestorsMax = 20;

function Heading({ name }: { name: Name }): JSX.Element {
  const above = ancestorsOf(name).slice(-linkedAncestorsMax);
  const parts = above.map((one, i) => (
    <a href={link("data", one)}>{inOrder(prefixOf(one).slice(i === 0 ? 0 : prefixOf(above[i - 1]!).length))}</a>
  ));
  return (
    <h2 class={name.length > 110 ? "item-name long" : "item-name"}>
      <bdi dir="ltr">{name.startsWith("hex:") ? name : [parts, <bdi>{inOrder(lastPartOf(name))}</bdi>]}</bdi>
      <CopyButton text={name} label={t("Copy the name")} />
    </h2>
  );
}

/** decodedName returns the last part of a name if that is an encoded URL, as Dubbo writes it. */
function decodedName(name: Name): string | undefined {
  try {
    return /%3A%2F%2F/i.test(lastPartOf(name)) ? visible(decodeURIComponent(lastPartOf(name))) : undefined;
  } catch {
    return undefined;
  }
}

function Description({ item }: { item: Item }): JSX.Element {
  if (item.kind === "folder") return <>{t("The keys that begin with this name.")}</>;
  const time = item.changed_at && <time title={dateTime(item.changed_at)}>{ago(item.changed_at)}</time>;
  const values = {
    size: hasValue(item) ? size(item.size) : t("No value"),
    ago: time,
    by: <bdi>{authorText(item.by)}</bdi>,
  };
  return (
    <>
      {item.owner && (
        <a class="tag" href={ownerLink(item.owner, !isZnode(item.name))}>
          {isZnode(item.name) ? t("ephemeral") : t("has a lease")}
        </a>
      )}
      {!item.owner && item.kind !== "persistent" && item.kind !== "key" && <span class="tag">{word(item.kind)}</span>}{" "}
      {!time
        ? values.size
        : item.by
          ? tx("{size}, written {ago} by {by}", values)
          : tx("{size}, written {ago}", values)}
    </>
  );
}

type Tab = "value" | "children" | "history" | "access" | "edit";

function tabsOf(item: Item): Tab[] {
  const isFolder = item.kind === "folder";
  const hasAccess = isZnode(item.name) || !settings.value?.foreign;
  const tabs = [
    !isFolder && "value",
    (isFolder || !!item.children) && "children",
    hasHistory() && "history",
    !isFolder && hasAccess && "access",
  ] as const;
  return tabs.filter((tab) => !!tab);
}

function ItemMenu({ item }: { item: Item }): JSX.Element {
  const { name } = item;
  const [isNow, isFolder, isTop] = [!moment.value, item.kind === "folder", name === topOf(name)];
  const show = (dialog: JSX.Element) => () => openDialog(dialog);
  return (
    <Menu
      title={<FullName name={name} />}
      entries={[
        isNow && {
          text: t("Create something below it…"),
          key: "a",
          run: show(<CreateDialog initial={prefixOf(name)} />),
        },
        isNow && !isTop && { text: t("Rename or move it…"), run: show(<MoveDialog name={name} kind="move" />) },
        isNow && !isTop && { text: t("Copy it…"), run: show(<MoveDialog name={name} kind="copy" />) },
        isNow &&
          !isFolder && { text: t("Replace its value by a file…"), run: show(<ReplaceByFileDialog item={item} />) },
        hasValue(item) && { text: t("Save its value as a file"), run: () => download(lastPartOf(name), bytesOf(item)) },
        { text: t("Show its live changes"), run: () => go(link("changes", name)) },
        isNow &&
          !isTop && { text: t("Remove it…"), key: "Del", isDanger: true, run: show(<RemoveDialog item={item} />) },
      ]}
    />
  );
}

/** Actions are the buttons beside the name, and the keys that do the same. */
function Actions({ item, tab }: { item: Item; tab: Tab }): JSX.Element {
  const { name } = item;
  const at = moment.value;
  const editLink = !at && tab !== "edit" && isEditable(item) && link("data", name, { tab: "edit" });
  const restore =
    !!at &&
    (() => openDialog(<RestoreDialog name={name} moment={at} recursive={!!item.children || item.kind === "folder"} />));
  const showMenu = (): void => openDialog(<ItemMenu item={item} />);
  useShortcuts({
    e: !!editLink && (() => go(editLink)),
    r: tab !== "history" && restore,
    m: showMenu,
    a: !at && (() => openDialog(<CreateDialog initial={prefixOf(name)} />)),
    Delete: !at && name !== topOf(name) && (() => openDialog(<RemoveDialog item={item} />)),
  });
  return (
    <>
      {restore && (
        <button class="button past" onClick={restore}>
          <Icon name="undo" /> {t("Restore this…")}
        </button>
      )}
      {editLink && (
        <a class="button" href={editLink}>
          {t("Edit")} <kbd>e</kbd>
        </a>
      )}
      <button class="button bare" aria-label={t("More actions")} title={t("More actions")} onClick={showMenu}>
        <Icon name="more" />
      </button>
    </>
  );
}

function TabContent({ item, tab, changes }: { item: Item; tab: Tab; changes: number }): JSX.Element {
  switch (tab) {
    case "children":
      return <ChildrenTab item={item} />;
    case "history":
      return <HistoryTab name={item.name} item={item} version={changes} />;
    case "access":
      return <AccessTab item={item} />;
    default:
      return <ValueTab item={item} />;
  }
}

export function ItemPane({ name }: { name: Name }): JSX.Element {
  const at = moment.value;
  const changes = useChanges(name);
  const { data, failure } = useLoad(`item ${at}`, (stop) => loadItem(name, at, stop), { version: changes });
  const isDenied = !!(data?.denied || failure?.isDenied);
  const item = isDenied ? undefined : (data ?? undefined);
  const tabs = item ? tabsOf(item) : [];
  const usualTab = item && !hasValue(item) && tabs.includes("children") ? "children" : "value";
  const wanted = route.value.parameters.tab as Tab | undefined;
  const edited =
    wanted === "edit" && !at ? (draftBase(name) ?? (item && isEditable(item) ? item : undefined)) : undefined;
  const tab = edited ? "edit" : (tabs.find((one) => one === wanted) ?? usualTab);
  const historyLink = link("data", name, { tab: "history" });
  const showHistory = hasHistory() && wanted !== "history" && ((): void => go(historyLink));
  useShortcuts({
    y: () => copy(name),
    h: showHistory,
    "[": showHistory,
    Escape: !!wanted && (() => go(link("data", name))),
  });

  const titles = { value: t("Value"), children: t("Children"), history: t("History"), access: t("Access"), edit: "" };
  function content(): JSX.Element {
    if (edited) return <Editor first={edited} current={data?.kind === "folder" ? null : data} />;
    if (item) return <TabContent item={item} tab={tab} changes={changes} />;
    if (isDenied) return <Denied name={name} />;
    if (data !== null) return <Pending failure={failure} />;
    return wanted === "history" ? <HistoryTab name={name} version={changes} /> : <Missing name={name} />;
  }
  return (
    <>
      <header class="item-head">
        <div class="row top">
          <a class="button bare only-phone" href={link("data")} aria-label={t("Back to the list")}>
            <Icon name="back" />
          </a>
          <Heading name={name} />
          {item && <Actions item={item} tab={tab} />}
        </div>
        {decodedName(name) && <p class="mid mono cut">{decodedName(name)}</p>}
        <p class="mid description">
          {item && <Description item={item} />}{" "}
          {tab === "value" && tabs.includes("history") && item!.version > (isZnode(name) ? 0 : 1) && (
            <a class="link" href={historyLink}>
              {t("See what changed")}
            </a>
          )}
        </p>
        <nav class="item-tabs" aria-label={t("About this item")}>
          {tabs.map((one) => (
            <a
              href={link("data", name, { tab: one === usualTab ? undefined : one })}
              aria-current={one === (tab === "edit" ? "value" : tab) ? "page" : undefined}
            >
              <Counted text={titles[one]} count={one === "children" && !!item?.children && count(item.children)} />
            </a>
          ))}
        </nav>
      </header>
      {content()}
    </>
  );
}

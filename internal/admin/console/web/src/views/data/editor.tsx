// Editing a value. It is written only if nobody else has changed it, and the typed text outlives every failure.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { checkConnection, clusterName } from "../../api/connection";
import { onNewUser } from "../../api/credentials";
import { asFailure } from "../../api/failure";
import { edit, readItem } from "../../api/items";
import type { Item, Name } from "../../api/types";
import { Banner } from "../../frame/banners";
import { merge } from "../../lib/diff";
import { ago } from "../../lib/format";
import { useAction, useDebounced } from "../../lib/load";
import { authorOf, shellWord } from "../../lib/names";
import { go, link, route } from "../../lib/route";
import { isJSON, isSameValue, laidOut, looksLikeJSON, onlyValue, textOf } from "../../lib/values";
import { useCommand } from "../../parts/command";
import { summaryOf, TextDifference } from "../../parts/difference";
import { FailureLine } from "../../parts/states";
import { toast } from "../../parts/toast";
import { t } from "../../texts/texts";

/** Draft is a text that is not saved yet. base is the version of the item that it replaces. */
interface Draft {
  text: string;
  base: Item;
}

/** drafts stay until they are saved or cancelled, also while other items are shown. */
const drafts = signal(new Map<Name, Draft>());

onNewUser(() => (drafts.value = new Map()));
addEventListener("beforeunload", (event) => drafts.value.size > 0 && event.preventDefault());

function setDraft(name: Name, draft: Draft | undefined): void {
  const next = new Map(drafts.value);
  if (draft && draft.text !== typedText(draft.base)) next.set(name, draft);
  else next.delete(name);
  drafts.value = next;
}

export function draftBase(name: Name): Item | undefined {
  return drafts.value.get(name)?.base;
}

/** A browser's text field has only \n. So a value may have \r only if all of its lines end with \r\n. */
function hasWindowsLines(item: Item): boolean {
  return !!item.value?.includes("\r\n") && !/(^|[^\r])\n|\r(?!\n)/.test(item.value);
}

export function isEditable(item: Item): boolean {
  const text = textOf(item);
  return (
    item.kind !== "folder" && text !== undefined && !item.decoded && (!text.includes("\r") || hasWindowsLines(item))
  );
}

function typedText(item: Item): string {
  return (item.value ?? "").replaceAll("\r\n", "\n");
}

/** write writes a draft. If the answer is lost, it looks at another member whether the value is there. */
async function write({ text, base }: Draft): Promise<Item | undefined> {
  const value = hasWindowsLines(base) ? text.replaceAll("\n", "\r\n") : text;
  // A znode that is created again gets the access list and the kind that it had.
  const kept = base.tag === "absent" &&
    base.acl && { acl: base.acl, kind: base.kind === "implicit" ? undefined : base.kind, ttl_ms: base.ttl_ms };
  const change = { items: [{ name: base.name, if: base.tag, value, ...kept }] };
  try {
    await edit(change);
  } catch (error) {
    if (!asFailure(error).isUnknownOutcome && asFailure(error).code !== "changed") throw error;
    await checkConnection();
    const now = await readItem(base.name).catch(() => Promise.reject(error));
    if (now?.value === value) return now;
    // The write is conditional, so the retry and a delayed first try cannot both succeed.
    if ((now?.tag ?? "absent") !== base.tag) throw error;
    await edit(change);
  }
  const now = await readItem(base.name).catch(() => undefined);
  return now?.value === value ? now : undefined;
}

async function save(draft: Draft): Promise<void> {
  const { name } = draft.base;
  const written = await write(draft);
  async function undo(): Promise<void> {
    await edit({ items: [{ name, if: written!.tag, ...onlyValue(draft.base) }] });
    toast(t("Undone on {cluster}.", { cluster: clusterName.value }), name);
  }
  setDraft(name, undefined);
  if (route.value.name === name) go(link("data", name));
  toast(
    t("Saved to {cluster}.", { cluster: clusterName.value }),
    name,
    written && draft.base.tag !== "absent" ? undo : undefined,
  );
}

/** canCreateAgain is false for an item of a client, and for an access list whose digests the member has hidden. */
function canCreateAgain(item: Item): boolean {
  return !item.owner && !item.acl?.some((entry) => entry.scheme === "digest" && entry.id.endsWith(":x"));
}

/** Conflict says what somebody else has done to the item, and lets the user decide. */
function Conflict({ draft, current }: { draft: Draft; current: Item | null }): JSX.Element {
  const { name } = draft.base;
  const kept = t("Nothing was written, and your text is kept.");
  if (!current) {
    return (
      <Banner tone="warn">
        <span class="grow">
          <b>{t("Somebody has removed this item.")}</b> {kept}
        </span>
        {canCreateAgain(draft.base) && (
          <button class="button" onClick={() => setDraft(name, { ...draft, base: { ...draft.base, tag: "absent" } })}>
            {t("Create it again")}
          </button>
        )}
      </Banner>
    );
  }
  const merged = isEditable(current) ? merge(typedText(draft.base), draft.text, typedText(current)) : undefined;
  const values = { who: authorOf(current.by).who || t("Somebody"), ago: ago(current.changed_at ?? Date.now()) };
  return (
    <Banner tone="warn">
      <span class="grow">
        <b>{t("{who} has changed this {ago}:", values)}</b> <bdi class="mono">{summaryOf(draft.base, current)}</bdi>{" "}
        {kept}
      </span>
      {merged !== undefined && (
        <button class="button" onClick={() => setDraft(name, { text: merged, base: current })}>
          {t("Add that change to yours")}
        </button>
      )}
      <button class="button" onClick={() => setDraft(name, { text: draft.text, base: current })}>
        {t("Keep only your text")}
      </button>
    </Banner>
  );
}

interface EditorProps {
  /** first is the item before anything is typed. */
  first: Item;
  /** current is the item as it is now: null if it does not exist, undefined if that is not known. */
  current: Item | null | undefined;
}

export function Editor({ first, current }: EditorProps): JSX.Element {
  const { name } = first;
  const typed = drafts.value.get(name) ?? { text: typedText(first), base: first };
  // A change of the access list alone changes the tag too, but is no conflict.
  const draft = current && isSameValue(current, typed.base) ? { ...typed, base: current } : typed;
  const action = useAction();
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => (field.current!.setSelectionRange(0, 0), field.current!.focus({ preventScroll: true })), []);
  useCommand(`edit ${shellWord(name)}`);

  const original = typedText(draft.base);
  const hasConflict = !action.isRunning && current !== undefined && (current?.tag ?? "absent") !== draft.base.tag;
  const canSave = draft.text !== original && !hasConflict && !action.isRunning;
  const trySave = (): void => void (canSave && action.run(() => save(draft)));
  const debounced = useDebounced(draft.text);
  const shown = draft.text.length > 20_000 ? debounced : draft.text;
  // In a conflict, the typed text would replace the other change too.
  const replaced = hasConflict && current ? typedText(current) : original;
  const bothJSON = isJSON(replaced) && isJSON(shown);
  return (
    <div class="column" onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && trySave()}>
      {hasConflict && <Conflict draft={draft} current={current} />}
      <div class="editor">
        <div class="column">
          <header>
            <label class="grow" for="editor">
              {t("Your text")}
            </label>
            {looksLikeJSON(shown) &&
              isJSON(original) &&
              (bothJSON ? <span class="dim">{t("valid JSON")}</span> : <span class="warn">{t("not valid JSON")}</span>)}
          </header>
          <textarea
            id="editor"
            ref={field}
            spellcheck={false}
            autocapitalize="none"
            readOnly={action.isRunning}
            value={draft.text}
            onInput={(event) => setDraft(name, { base: draft.base, text: event.currentTarget.value })}
          />
        </div>
        <div class="column">
          <header>{t("What will change")}</header>
          <div class="scrolls" tabindex={0} role="group" aria-label={t("What will change")}>
            {shown === replaced ? (
              <p class="note">{t("Nothing yet.")}</p>
            ) : (
              <TextDifference
                was={bothJSON ? laidOut(replaced) : replaced}
                is={bothJSON ? laidOut(shown) : shown}
                isStacked
              />
            )}
          </div>
        </div>
      </div>
      <footer class="editor-actions">
        <button class="button main" disabled={!canSave} onClick={trySave}>
          {t("Save to {cluster}", { cluster: clusterName.value })} <kbd>Ctrl ↵</kbd>
        </button>
        <button class="button bare" onClick={() => (setDraft(name, undefined), go(link("data", name)))}>
          {t("Cancel")}
        </button>
        {action.failure && action.failure.code !== "changed" ? (
          <FailureLine failure={action.failure} />
        ) : (
          <span class="dim not-phone">
            {hasConflict
              ? t("First decide about the other change.")
              : t("It is written only if nobody else has changed it meanwhile.")}
          </span>
        )}
      </footer>
    </div>
  );
}

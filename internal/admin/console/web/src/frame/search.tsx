// The search in the top bar. The member searches all names and values, and the list says how much that was.
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { search, tops, type Found } from "../api/items";
import type { SearchHit } from "../api/types";
import { count } from "../lib/format";
import { onKeys, useShortcuts } from "../lib/shortcuts";
import { useLoad, useDebounced } from "../lib/load";
import { momentFields } from "../lib/moment";
import { isName } from "../lib/names";
import { go, link, moment } from "../lib/route";
import { Icon } from "../parts/icon";
import { Marked, ShortName } from "../parts/name";
import { t } from "../texts/texts";

/** hitsMax is how many znodes, and how many keys, are listed. */
const hitsMax = 20;

/** searchedText says how much a search has seen. A list never looks complete when it is not. */
export function searchedText(found: Found | undefined): string {
  const n = count(found?.items ?? 0);
  if (!found?.isOver) return t("Searching… {n} items so far.", { n });
  const text = found.done
    ? t("All {n} items were searched.", { n })
    : t("These are the first hits, in {n} items. Type more to find others.", { n });
  return found.denied ? `${text} ${t("You may not read {n} of them.", { n: count(found.denied) })}` : text;
}

function Hit({ hit, wanted }: { hit: SearchHit; wanted: string }): JSX.Element {
  if (hit.in_name) {
    return (
      <bdi class="cut" dir="ltr">
        <Marked text={hit.name} wanted={wanted} />
      </bdi>
    );
  }
  return (
    <>
      <ShortName name={hit.name} />
      <bdi class="cut mid grow">
        {hit.line ? <Marked text={hit.line.text.trim()} wanted={wanted} /> : t("binary value")}
      </bdi>
    </>
  );
}

export function Search(): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState(0);
  const debounced = useDebounced(text);
  const query = { text: debounced.replace(/^key:/, ""), limit: hitsMax, ...momentFields(moment.value) };
  const { data, failure } = useLoad<Found>(query.text ? JSON.stringify(query) : undefined, (stop, show) =>
    search(tops(), query, stop, show),
  );
  const found = debounced === text ? data : undefined;
  const hits = (found?.hits ?? []).filter((hit) => hit.name !== text);
  const names = [...(isName(text) ? [text] : []), ...hits.map((hit) => hit.name)];
  useShortcuts({ "/": () => input.current!.select() });

  function end(): void {
    setText("");
    document.querySelector("main")?.focus();
  }
  function open(name: string | undefined): void {
    if (name === undefined) return;
    go(link("data", name.length > 1 && name.startsWith("/") ? name.replace(/\/+$/, "") : name));
    end();
  }
  function move(step: number): void {
    const next = (chosen + step + names.length) % names.length || 0;
    setChosen(next);
    document.getElementById(`hit-${next}`)?.scrollIntoView({ block: "nearest" });
  }

  return (
    <div class="search" role="search">
      <Icon name="search" />
      <input
        ref={input}
        class="field"
        role="combobox"
        aria-label={t("Search or go to a name")}
        placeholder={t("Search or go to a name")}
        aria-expanded={names.length > 0}
        aria-controls="hits"
        aria-activedescendant={names[chosen] === undefined ? undefined : `hit-${chosen}`}
        autocomplete="off"
        autocapitalize="none"
        spellcheck={false}
        value={text}
        onInput={(event) => (setText(event.currentTarget.value), setChosen(0))}
        onBlur={() => document.hasFocus() && setText("")}
        onKeyDown={onKeys({
          ArrowDown: () => move(1),
          ArrowUp: () => move(-1),
          Enter: () => open(names[chosen]),
          Escape: end,
        })}
      />
      <kbd>/</kbd>
      {/* A press must not take the focus, which would close the list before the click. */}
      <div class="hits" hidden={text === ""} onMouseDown={(event) => event.preventDefault()}>
        <div id="hits" role="listbox" aria-label={t("Found")} hidden={names.length === 0}>
          {names.map((name, i) => {
            const hit = hits[i - (names.length - hits.length)];
            return (
              <div key={name} id={`hit-${i}`} role="option" aria-selected={i === chosen} onClick={() => open(name)}>
                {hit ? (
                  <Hit hit={hit} wanted={query.text} />
                ) : (
                  [<span class="go-to">{t("Go to")}</span>, <ShortName name={name} />]
                )}
              </div>
            );
          })}
        </div>
        {found?.isOver && names.length === 0 && <p>{t("Nothing has “{text}” in its name or value.", { text })}</p>}
        <p class="searched" role="status">
          {failure?.message ?? (query.text && searchedText(found))}
        </p>
      </div>
    </div>
  );
}

// Small parts that several views have.
import type { ComponentChild, ComponentChildren, JSX } from "preact";
import { linkHere } from "../lib/route";
import { t } from "../texts/texts";
import { Icon } from "./icon";

interface ChoiceProps<T> {
  label: string;
  options: [value: NoInfer<T>, text: ComponentChild][];
  chosen: T;
  onChoose: (value: T) => void;
}

/** Choice is a row of buttons, of which one is pressed. */
export function Choice<const T>({ label, options, chosen, onChoose }: ChoiceProps<T>): JSX.Element {
  return (
    <div class="choice" role="group" aria-label={label}>
      {options.map(([value, text]) => (
        <button type="button" aria-pressed={value === chosen} onClick={() => onChoose(value)}>
          {text}
        </button>
      ))}
    </div>
  );
}

/** Counted is a label with a number behind it, if that is known. */
export function Counted({ text, count }: { text: string; count?: string | false }): JSX.Element {
  return (
    <>
      {text} {count && <span class="dim">{count}</span>}
    </>
  );
}

export function Filter({
  label,
  value,
  onInput,
}: {
  label: string;
  value: string;
  onInput: (value: string) => void;
}): JSX.Element {
  return (
    <input
      class="field filter"
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      autocapitalize="none"
      value={value}
      onInput={(event) => onInput(event.currentTarget.value)}
    />
  );
}

/** hasText reports whether one of some texts has the wanted one, in any case. */
export function hasText(wanted: string, ...texts: (string | undefined)[]): boolean {
  return texts.join("\n").toLowerCase().includes(wanted.trim().toLowerCase());
}

/** Facts lists labels with their values. A fact without a value is left out. */
export function Facts({ facts }: { facts: [label: string, value: ComponentChild][] }): JSX.Element {
  return (
    <dl class="facts">
      {facts
        .filter(([, value]) => value || value === 0)
        .map(([label, value]) => (
          <div>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export function Section({
  title,
  note,
  children,
}: {
  title: string;
  note?: string;
  children: ComponentChildren;
}): JSX.Element {
  return (
    <section class="section">
      <header>
        <h2>{title}</h2>
        {note && <span class="dim not-phone">{note}</span>}
      </header>
      {children}
    </section>
  );
}

interface SplitProps {
  /** list is the left part, and details the right one. On a phone they are two pages. */
  list: ComponentChildren;
  details: ComponentChildren;
  isOpen: boolean;
}

export function Split({ list, details, isOpen }: SplitProps): JSX.Element {
  return (
    <div class={isOpen ? "split open" : "split"}>
      <div class="split-list">{list}</div>
      <aside class="details" aria-label={t("Details")} tabindex={0}>
        <a class="button bare only-phone" href={linkHere({ id: undefined })}>
          <Icon name="back" /> {t("All")}
        </a>
        {details}
      </aside>
    </div>
  );
}

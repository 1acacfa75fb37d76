// Dialogs are for decisions. One is open at a time, and the rest of the page is inert behind it.
import { signal } from "@preact/signals";
import { Fragment, type ComponentChildren, type JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { onNewUser } from "../api/credentials";
import { onKeys } from "../lib/shortcuts";
import { useAction } from "../lib/load";
import { visible } from "../lib/names";
import { t, tx } from "../texts/texts";
import { okapi } from "./command";
import { FailureLine } from "./states";

const open = signal<{ element: JSX.Element; number: number }>();
let opened = 0;

export function openDialog(element: JSX.Element): void {
  open.value = { element, number: ++opened };
}

export function closeDialog(): void {
  open.value = undefined;
}

addEventListener("popstate", closeDialog);
onNewUser(closeDialog);

export function OpenDialog(): JSX.Element {
  return <Fragment key={open.value?.number}>{open.value?.element}</Fragment>;
}

interface ModalProps {
  class: string;
  label?: string;
  /** onEscape is missing if the dialog cannot be closed. */
  onEscape?: () => void;
  children: ComponentChildren;
}

/** Modal is the browser's own dialog. The focus begins in its first field, or on its first button. */
export function Modal({ onEscape, label, ...props }: ModalProps): JSX.Element {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = element.current!;
    dialog.showModal();
    (
      dialog.querySelector<HTMLElement>("input:not([type=checkbox]), textarea") ??
      dialog.querySelector<HTMLElement>("[data-first]")
    )?.focus();
    return () => dialog.close(); // This gives the focus back.
  }, []);
  function cancel(event: Event): void {
    event.preventDefault();
    onEscape?.();
  }
  // A browser closes a dialog at the second Escape, whatever the page says.
  const reopen = (): void => void (element.current?.isConnected && element.current.showModal());
  return (
    <dialog
      ref={element}
      aria-label={label}
      aria-labelledby={label ? undefined : "dialog-title"}
      onCancel={cancel}
      onClose={reopen}
      {...props}
    />
  );
}

interface DialogProps {
  title: ComponentChildren;
  children?: ComponentChildren;
  /** command does the same in a shell. */
  command?: string;
  /** button is the text of the button that acts. Without it, the dialog can only be closed. */
  button?: string;
  tone?: "main" | "danger" | "past";
  disabled?: boolean;
  /** mustType is a word that the user has to type first, if the harm could be large. */
  mustType?: string;
  /** act does the work. The dialog closes when it succeeds, and else shows the failure. */
  act?: () => Promise<unknown> | void;
}

export function Dialog({
  title,
  children,
  command,
  button,
  tone = "main",
  disabled,
  mustType,
  act,
}: DialogProps): JSX.Element {
  const action = useAction();
  const [typed, setTyped] = useState("");
  const isReady = !!act && !disabled && !action.isRunning && (mustType === undefined || typed.trim() === mustType);
  function submit(event: Event): void {
    event.preventDefault();
    const own = open.value;
    if (isReady) action.run(async () => (await act(), open.value === own && closeDialog()));
  }
  return (
    <Modal class="dialog" onEscape={action.isRunning ? undefined : closeDialog}>
      <form onSubmit={submit} onKeyDown={(e) => e.key === "Enter" && (e.ctrlKey || e.metaKey) && submit(e)}>
        <h1 id="dialog-title">{title}</h1>
        <div class="dialog-body">
          {children}
          {mustType !== undefined && (
            <Field
              label={tx("Type {word} to go on", { word: <b>{visible(mustType)}</b> })}
              value={typed}
              onInput={setTyped}
            />
          )}
          <FailureLine failure={action.failure} />
        </div>
        <footer>
          <code class="dim cut grow not-phone">{command && visible(okapi(command))}</code>
          <button type="button" class="button" data-first disabled={action.isRunning} onClick={closeDialog}>
            {button ? t("Cancel") : t("Close")} <kbd>esc</kbd>
          </button>
          {button && (
            <button class={`button ${tone}`} disabled={!isReady}>
              {button}
            </button>
          )}
        </footer>
      </form>
    </Modal>
  );
}

interface FieldProps {
  label: ComponentChildren;
  value: string;
  onInput: (value: string) => void;
  type?: "text" | "password" | "lines";
  placeholder?: string;
  autocomplete?: string;
  isCode?: boolean;
}

export function Field({
  label,
  onInput,
  type = "text",
  isCode,
  autocomplete = "off",
  ...rest
}: FieldProps): JSX.Element {
  const props = {
    ...rest,
    autocomplete,
    class: isCode ? "field mono" : "field",
    spellcheck: false,
    autocapitalize: "none",
  } as const;
  const input = (event: Event): void => onInput((event.currentTarget as HTMLInputElement).value);
  return (
    <label class="labelled">
      <span>{label}</span>
      {type === "lines" ? (
        <textarea {...props} onInput={input} />
      ) : (
        <input {...props} type={type as "text"} onInput={input} />
      )}
    </label>
  );
}

export interface MenuEntry {
  text: string;
  run: () => void;
  key?: string;
  isDanger?: boolean;
  /** whyNot says why the entry cannot be chosen now. */
  whyNot?: string | false;
}

/** Menu is a dialog with a list of things to do. */
export function Menu({ title, entries }: { title: ComponentChildren; entries: (MenuEntry | false)[] }): JSX.Element {
  const list = useRef<HTMLDivElement>(null);
  function move(step: number): void {
    const buttons = [...list.current!.querySelectorAll<HTMLElement>("button:enabled")];
    buttons.at((buttons.indexOf(document.activeElement as HTMLElement) + step) % buttons.length)?.focus();
  }
  return (
    <Dialog title={title}>
      <div class="menu" ref={list} onKeyDown={onKeys({ ArrowDown: () => move(1), ArrowUp: () => move(-1) })}>
        {entries
          .filter((entry) => !!entry)
          .map((entry) => (
            <button
              type="button"
              class={entry.isDanger ? "button bare bad" : "button bare"}
              data-first={entry.whyNot ? undefined : true}
              disabled={!!entry.whyNot}
              onClick={() => (closeDialog(), entry.run())}
            >
              {entry.text}
              {entry.whyNot ? <span class="dim">{entry.whyNot}</span> : entry.key && <kbd>{entry.key}</kbd>}
            </button>
          ))}
      </div>
    </Dialog>
  );
}

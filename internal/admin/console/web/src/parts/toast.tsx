// The line at the bottom that says what was done.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { onNewUser } from "../api/credentials";
import { asFailure } from "../api/failure";
import type { Name } from "../api/types";
import { useShortcuts } from "../lib/shortcuts";
import { t } from "../texts/texts";
import { ShortName } from "./name";

const shown = signal<{ text: string; name?: Name; undo?: () => unknown }>();
let timer: number | undefined;

onNewUser(() => (shown.value = undefined));

/** toast says what was done. name is the item that it was done to. */
export function toast(text: string, name?: Name, undo?: () => unknown): void {
  show({ text, name, undo }, 12_000);
}

/** briefToast confirms something that has changed nothing in the cluster. */
export function briefToast(text: string): void {
  show({ text }, 2000);
}

function show(message: typeof shown.value, ms: number): void {
  shown.value = message;
  clearTimeout(timer);
  timer = setTimeout(() => (shown.value = undefined), ms);
}

export function toastFailure(error: unknown): void {
  toast(asFailure(error).message);
}

export function Toast(): JSX.Element {
  const { text, name, undo } = shown.value ?? {};
  async function undoOnce(): Promise<void> {
    shown.value = undefined;
    await Promise.resolve(undo?.()).catch(toastFailure);
  }
  useShortcuts({ u: undo && undoOnce });
  return (
    <div role="status">
      {text && (
        <div class="toast">
          <span>{text}</span>
          {name && <ShortName name={name} />}
          {undo && <button onClick={undoOnce}>{t("Undo")}</button>}
        </div>
      )}
    </div>
  );
}

// Commands for a shell, and copying.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { clusterFlags } from "../api/connection";
import { visible } from "../lib/names";
import { t } from "../texts/texts";
import { Icon } from "./icon";
import { briefToast, toastFailure } from "./toast";

/** copy puts a text on the clipboard. A page without TLS on another machine has only the old way for that. */
export function copy(text: string): void {
  if (navigator.clipboard)
    return void navigator.clipboard.writeText(text).then(() => briefToast(t("Copied.")), toastFailure);
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
    briefToast(t("Copied."));
  };
  document.addEventListener("copy", fill);
  document.execCommand("copy");
  document.removeEventListener("copy", fill);
}

export function CopyButton({ text, label }: { text: string; label: string }): JSX.Element {
  return (
    <button type="button" class="button bare small" aria-label={label} title={label} onClick={() => copy(text)}>
      <Icon name="copy" />
    </button>
  );
}

/** okapi returns a command of okapi for this cluster. */
export function okapi(words: string): string {
  return `okapi ${words}${clusterFlags()}`;
}

export function CommandBox({ command }: { command: string }): JSX.Element {
  return (
    <span class="command-box">
      <code>{visible(command)}</code>
      <CopyButton text={command} label={t("Copy the command")} />
    </span>
  );
}

/** viewCommand prints what the view shows. The status line has it. */
export const viewCommand = signal("");

export function useCommand(words: string | undefined): void {
  useLayoutEffect(() => void (words && (viewCommand.value = words)), [words]);
}

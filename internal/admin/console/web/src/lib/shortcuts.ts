// The keyboard. Each component that is shown names the keys that it takes.
import { useLayoutEffect, useRef } from "preact/hooks";
import { letterShortcuts } from "./preferences";

/** Shortcuts has an action for each key, by KeyboardEvent.key. A key without an action is left to others. */
export type Shortcuts = Record<string, (() => unknown) | false | undefined>;

const registered = new Set<{ current: Shortcuts }>();

export function useShortcuts(keys: Shortcuts): void {
  const latest = useRef(keys);
  latest.current = keys;
  useLayoutEffect(() => {
    registered.add(latest);
    return () => void registered.delete(latest);
  }, []);
}

/** onKeys returns a handler for the keys of one element. */
export function onKeys(keys: Shortcuts): (event: KeyboardEvent) => void {
  return (event) => {
    const action = keys[event.key];
    if (!action || event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
    event.preventDefault();
    action();
  };
}

export function listenToShortcuts(): void {
  addEventListener("keydown", (event) => {
    const target = event.target as HTMLElement;
    if (event.defaultPrevented || document.querySelector("dialog[open]")) return;
    if (target.matches("input, textarea, select")) {
      if (event.key === "Escape") document.querySelector("main")?.focus();
      return;
    }
    const pressesTarget = (event.key === " " || event.key === "Enter") && target.matches("a, button");
    const scrollsTarget = event.key.startsWith("Arrow") && target.matches("[tabindex='0']");
    if (pressesTarget || scrollsTarget || (event.key.length === 1 && letterShortcuts.value === "off")) return;
    const owner = [...registered].find((keys) => keys.current[event.key]);
    if (owner) onKeys(owner.current)(event);
  });
}

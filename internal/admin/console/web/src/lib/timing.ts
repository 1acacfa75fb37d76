// Waiting. Nothing is requested while the tab is hidden, so that a forgotten tab costs the members nothing.
import { signal } from "@preact/signals";

export const isVisible = signal(!document.hidden);
document.addEventListener("visibilitychange", () => (isVisible.value = !document.hidden));

/** now is the time in milliseconds. It moves every second. */
export const now = signal(Date.now());
setInterval(() => isVisible.value && (now.value = Date.now()), 1000);

/** sleep waits for a time, and then until the tab is visible. It ends early if stop is aborted. */
export function sleep(ms: number, stop?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const endIfVisible = (): void => void (document.hidden || end());
    const timer = setTimeout(() => {
      document.addEventListener("visibilitychange", endIfVisible);
      endIfVisible();
    }, ms);
    function end(): void {
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", endIfVisible);
      stop?.removeEventListener("abort", end);
      resolve();
    }
    stop?.addEventListener("abort", end);
    if (stop?.aborted) end();
  });
}

/** within returns a signal that is aborted after a time, or when stop is. */
export function within(ms: number, stop?: AbortSignal): AbortSignal {
  return stop ? AbortSignal.any([stop, AbortSignal.timeout(ms)]) : AbortSignal.timeout(ms);
}

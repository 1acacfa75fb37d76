// What the user has chosen. The browser keeps it for the next visit.
import { effect, signal, type Signal } from "@preact/signals";

/** stored returns a signal whose value is kept in the browser, if that allows it. sessionStorage is for one tab. */
export function stored<T extends string>(
  name: string,
  initial: T,
  where: "localStorage" | "sessionStorage" = "localStorage",
): Signal<T> {
  const key = "okapi." + name;
  try {
    const storage = window[where];
    const value = signal((storage.getItem(key) as T | null) ?? initial);
    effect(() => (value.value === initial ? storage.removeItem(key) : storage.setItem(key, value.value)));
    return value;
  } catch {
    return signal(initial);
  }
}

export const language = stored<"en" | "zh">("language", navigator.language.startsWith("zh") ? "zh" : "en");
export const theme = stored<"system" | "light" | "dark">("theme", "system");
export const zone = stored<"local" | "utc">("zone", "local");
export const letterShortcuts = stored<"on" | "off">("single-keys", "on");

/** matching returns a signal that says whether a media query matches. */
function matching(query: string): Signal<boolean> {
  const media = matchMedia(query);
  const matches = signal(media.matches);
  media.addEventListener("change", () => (matches.value = media.matches));
  return matches;
}

/** isPhone has the width at which style/narrow.css begins. */
export const isPhone = matching("(max-width: 700px)");
const systemIsDark = matching("(prefers-color-scheme: dark)");

export function isDark(): boolean {
  return theme.value === "system" ? systemIsDark.value : theme.value === "dark";
}

effect(() => {
  document.documentElement.lang = language.value === "zh" ? "zh-CN" : "en";
  document.documentElement.dataset.theme = theme.value;
});

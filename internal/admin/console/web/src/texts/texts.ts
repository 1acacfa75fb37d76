// Texts for people. The English text is the key of its translation, so the type checker finds one that is missing.
// Each is a whole sentence or label, with {placeholders} for values: Chinese has another order.
import type { ComponentChild } from "preact";
import { language } from "../lib/preferences";
import findings from "./findings.zh.json";
import chinese from "./zh.json";

export type Text = keyof typeof chinese;

type Places<T extends string> = T extends `${string}{${infer Place}}${infer Rest}` ? Place | Places<Rest> : never;
type Values<T extends string, Value> = [Places<T>] extends [never] ? [] : [Record<Places<T>, Value>];

function partsOf<Value>(text: Text, values: Record<string, Value> = {}): (string | Value)[] {
  const parts = (language.value === "zh" ? chinese[text] : text).split(/\{(\w+)\}/);
  return parts.map((part, i) => (i % 2 === 0 ? part : values[part]!));
}

/** t returns a text in the user's language. */
export function t<T extends Text>(text: T, ...[values]: Values<T, string | number>): string {
  return partsOf(text, values).join("");
}

/** tx is t for values that are elements. */
export function tx<T extends Text>(text: T, ...[values]: Values<T, ComponentChild>): ComponentChild[] {
  return partsOf(text, values);
}

/** word translates a word of the API, such as a role or a kind. One that the page does not know stays as it is. */
export function word(text: string): string {
  return Object.hasOwn(chinese, text) ? partsOf(text as Text).join("") : text;
}

/** findingText translates a sentence of a finding, which members write in English. */
export function findingText(text: string): string {
  if (language.value !== "zh") return text;
  for (const [english, translated] of Object.entries(findings)) {
    const pattern = english.replace(/[.*+?^$()|[\]\\]/g, "\\$&").replace(/\{(\d+)\}/g, "(?<v$1>.+?)");
    const found = new RegExp(`^${pattern}$`, "s").exec(text);
    if (found) return translated.replace(/\{(\d+)\}/g, (_, n: string) => found.groups!["v" + n]!);
  }
  return text;
}

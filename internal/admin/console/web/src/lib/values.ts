// The ways to show a value.
import type { Item, Value } from "../api/types";

export type Format = "Kubernetes" | "JSON" | "YAML" | "gzip" | "Text" | "Hex";

export function hasValue(value: Value): boolean {
  return !!(value.value || value.value_base64);
}

export function bytesOf(value: Value): Uint8Array<ArrayBuffer> {
  if (value.value_base64 === undefined) return new TextEncoder().encode(value.value ?? "");
  return Uint8Array.from(atob(value.value_base64), (c) => c.charCodeAt(0));
}

export function valueOfBytes(bytes: Uint8Array): Value {
  return { value: null, value_base64: btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join("")) };
}

/** onlyValue returns the value of an item, for an edit. */
export function onlyValue({ value, value_base64 }: Value): Value {
  return { value, value_base64 };
}

export function isSameValue(a: Value, b: Value): boolean {
  return a.value === b.value && a.value_base64 === b.value_base64;
}

/** textOf returns a value as text, or undefined if it is binary. Numbers and protobuf may be valid UTF-8 by chance. */
export function textOf(value: Value): string | undefined {
  if (value.value_base64 !== undefined || /[\0-\x08\x0e-\x1a]/.test(value.value ?? "")) return undefined;
  return value.value ?? "";
}

export function looksLikeJSON(text: string): boolean {
  return /^\s*[[{]/.test(text);
}

export function isJSON(text: string): boolean {
  try {
    return looksLikeJSON(text) && !!JSON.parse(text);
  } catch {
    return false;
  }
}

/** formatsOf returns the ways to show a value, the best first. */
export function formatsOf(item: Item): Format[] {
  const text = textOf(item);
  if (item.decoded) return ["Kubernetes", "Hex"];
  if (text === undefined) return item.value_base64?.startsWith("H4sI") ? ["gzip", "Hex"] : ["Hex"];
  if (isJSON(text)) return ["JSON", "Text", "Hex"];
  return text.includes("\n") && /^[\w-]+:( |$)/m.test(text) ? ["YAML", "Text", "Hex"] : ["Text", "Hex"];
}

/** layOut indents JSON. It works on the text, because JSON.parse would round large numbers and reorder keys. */
function layOut(json: string): string {
  let depth = 0;
  const newLine = (): string => "\n" + "  ".repeat(Math.min(depth, 40));
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[{\]},:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return (depth++, token + newLine());
    if (token === "}" || token === "]") return (depth--, newLine() + token);
    if (token === ",") return token + newLine();
    return token === ":" ? ": " : token.trim();
  });
}

/** laidOut returns a text for reading: JSON of one line is indented. */
export function laidOut(text: string): string {
  return !text.trim().includes("\n") && isJSON(text) ? layOut(text) : text;
}

/** readableText returns the text in which differences are shown, or undefined if the value is binary. */
export function readableText(item: Item | undefined): string | undefined {
  if (!item) return "";
  const text = item.decoded ?? textOf(item);
  return text === undefined ? undefined : laidOut(text);
}

/** linesOf splits a text. The end of the last line does not begin another one. */
export function linesOf(text: string): string[] {
  return text === "" ? [] : text.replace(/\r?\n$/, "").split(/\r?\n/);
}

/** unpackedBytesMax limits a gzip value, which may unpack to a thousand times its size. */
const unpackedBytesMax = 8 << 20;

/** unpack returns the contents of a gzip value. isCut says that there is more. */
export async function unpack(value: Value): Promise<{ bytes: Uint8Array; isCut: boolean }> {
  // The browser unpacks each piece as a whole, so the pieces must be small.
  let rest = bytesOf(value);
  const pieces = new ReadableStream<BufferSource>({
    pull(control): void {
      if (rest.length === 0) return control.close();
      control.enqueue(rest.subarray(0, 1024));
      rest = rest.subarray(1024);
    },
  });
  const reader = pieces.pipeThrough(new DecompressionStream("gzip")).getReader();
  const parts: Uint8Array<ArrayBuffer>[] = [];
  let length = 0;
  while (length <= unpackedBytesMax) {
    const { done, value: part } = await reader.read();
    if (done) break;
    parts.push(part);
    length += part.length;
  }
  void reader.cancel();
  return { bytes: new Uint8Array(await new Blob(parts).arrayBuffer()), isCut: length > unpackedBytesMax };
}

/** textOfBytes returns bytes as text, or undefined if they are binary. A character may be cut at their end. */
export function textOfBytes(bytes: Uint8Array): string | undefined {
  try {
    return textOf({ value: new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: true }) });
  } catch {
    return undefined;
  }
}

/** download lets the browser save bytes as a file. */
export function download(fileName: string, contents: BlobPart): void {
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(new Blob([contents], { type: "application/octet-stream" }));
  anchor.download = fileName;
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60_000);
}

// Access lists of znodes.
import type { ACL } from "../api/types";
import { t } from "../texts/texts";
import { visible } from "./names";

/** entryText writes an entry as zkCli.sh does. */
export function entryText({ scheme, id, perms }: ACL): string {
  return `${scheme}:${id}:${perms}`;
}

export function accessText(acl: ACL[] = []): string {
  return acl.map(entryText).join("\n");
}

/** parseAccess reads one entry from each line. It returns undefined if a line is none, or if there is no line. */
export function parseAccess(text: string): ACL[] | undefined {
  const entries = text
    .trim()
    .split(/\s*\n\s*/)
    .map((line) => /^(\w+):(.*):([cdrwa]*)$/.exec(line));
  if (!entries.every((entry) => !!entry)) return undefined;
  return entries.map(([, scheme, id, perms]) => ({ scheme: scheme!, id: id!, perms: perms! }));
}

/** whoOf returns whom an entry is about, without the hash of a password. */
export function whoOf({ scheme, id }: ACL): string {
  if (scheme === "world") return t("anyone");
  return visible(scheme === "digest" ? id.split(":")[0]! : id);
}

export function permissionsOf({ perms }: ACL): string {
  const words: Record<string, string> = { r: t("read"), w: t("write"), c: t("create"), d: t("delete"), a: t("admin") };
  if (perms.length === 5) return t("everything");
  const given = Object.entries(words).filter(([letter]) => perms.includes(letter));
  return given.map(([, text]) => text).join(", ") || t("nothing");
}

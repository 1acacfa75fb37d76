// Dialogs that write one item.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clusterName } from "../api/connection";
import { edit } from "../api/items";
import type { Item, Name, Value } from "../api/types";
import { accessText, parseAccess } from "../lib/access";
import { size } from "../lib/format";
import { isName, isZnode, shellWord } from "../lib/names";
import { go, link } from "../lib/route";
import { valueOfBytes } from "../lib/values";
import { Choice } from "../parts/controls";
import { Dialog, Field } from "../parts/dialog";
import { TextDifference } from "../parts/difference";
import { FullName } from "../parts/name";
import { toast } from "../parts/toast";
import { t, tx } from "../texts/texts";

export function CreateDialog({ initial }: { initial: Name }): JSX.Element {
  const [name, setName] = useState(initial);
  const [kind, setKind] = useState("persistent");
  const [seconds, setSeconds] = useState("60");
  const [value, setValue] = useState("");
  const hasTTL = isZnode(name) && kind === "ttl";
  const cluster = clusterName.value;

  async function create(): Promise<void> {
    const znode = isZnode(name) && { kind, ttl_ms: hasTTL ? Number(seconds) * 1000 : undefined };
    await edit({ parents: "persistent", items: [{ name, if: "absent", value, ...znode }] });
    go(link("data", name));
    toast(t("Created on {cluster}.", { cluster }), name);
  }

  const isComplete = isName(name) && name !== "key:" && !(isZnode(name) && name.endsWith("/"));
  return (
    <Dialog
      title={t("Create")}
      command={`create -p ${shellWord(name)}`}
      button={t("Create on {cluster}", { cluster })}
      disabled={!isComplete || (hasTTL && !/^[1-9]\d*$/.test(seconds))}
      act={create}
    >
      <Field label={t("Name")} value={name} onInput={setName} isCode />
      {!isName(name) && <p class="warn">{t("The name of a znode begins with /, and that of a key with key:")}</p>}
      <Field label={t("Value")} type="lines" value={value} onInput={setValue} isCode />
      {isZnode(name) && (
        <Choice
          label={t("Kind")}
          options={[
            ["persistent", t("persistent")],
            ["container", t("container")],
            ["ttl", "TTL"],
          ]}
          chosen={kind}
          onChoose={setKind}
        />
      )}
      {hasTTL && (
        <Field label={t("Seconds without a write, after which it is removed")} value={seconds} onInput={setSeconds} />
      )}
      {isZnode(name) && <p class="dim">{t("It gets the ACL of its parent. Missing parents are created too.")}</p>}
    </Dialog>
  );
}

export function ReplaceByFileDialog({ item }: { item: Item }): JSX.Element {
  const [file, setFile] = useState<File>();
  const cluster = clusterName.value;
  async function replace(): Promise<void> {
    const value: Value = valueOfBytes(new Uint8Array(await file!.arrayBuffer()));
    await edit({ items: [{ name: item.name, if: item.tag, ...value }] });
    toast(t("Saved to {cluster}.", { cluster }), item.name);
  }
  return (
    <Dialog
      title={tx("Replace the value of {name}", { name: <FullName name={item.name} /> })}
      command={`put ${shellWord(item.name)} --file ${shellWord(file?.name ?? "FILE")}`}
      button={t("Save to {cluster}", { cluster })}
      disabled={!file || file.size > 32 << 20}
      act={replace}
    >
      <input type="file" aria-label={t("File")} onChange={(event) => setFile(event.currentTarget.files?.[0])} />
      {file && <p class="mid">{`${size(item.size)} → ${size(file.size)}`}</p>}
    </Dialog>
  );
}

export function AccessDialog({ item }: { item: Item }): JSX.Element {
  const [text, setText] = useState(accessText(item.acl));
  const acl = parseAccess(text);
  const differs = !!acl && accessText(acl) !== accessText(item.acl);
  const cluster = clusterName.value;
  async function save(): Promise<void> {
    await edit({ items: [{ name: item.name, if: item.tag, value: null, keep_value: true, acl }] });
    toast(t("Saved to {cluster}.", { cluster }), item.name);
  }
  return (
    <Dialog
      title={tx("Change the ACL of {name}", { name: <FullName name={item.name} /> })}
      button={t("Save to {cluster}", { cluster })}
      disabled={!differs}
      act={save}
    >
      <Field
        label={t("One entry in each line, such as world:anyone:r or ip:10.0.0.0/8:cdrwa")}
        type="lines"
        value={text}
        onInput={setText}
        isCode
      />
      {differs && (
        <div class="preview">
          <TextDifference was={accessText(item.acl)} is={accessText(acl)} isStacked />
        </div>
      )}
      {differs && !acl.some((entry) => entry.scheme === "world" && entry.perms.includes("a")) && (
        <p class="warn">{t("Only those with the letter a can change this list again.")}</p>
      )}
    </Dialog>
  );
}

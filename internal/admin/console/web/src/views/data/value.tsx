// The value of an item, with who wrote each line, and its Stat.
import type { ComponentChild, JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { readLog, upTo } from "../../api/items";
import type { Change, Item } from "../../api/types";
import { entryText, permissionsOf, whoOf } from "../../lib/access";
import { blame } from "../../lib/diff";
import { age, count, dateTime, roughSpan, size, span, when } from "../../lib/format";
import { useShortcuts } from "../../lib/shortcuts";
import { useLoad } from "../../lib/load";
import { momentFlag } from "../../lib/moment";
import { authorOf, isZnode, shellWord, visible } from "../../lib/names";
import { isPhone } from "../../lib/preferences";
import { goInPlace, link, linkHere, moment, route } from "../../lib/route";
import {
  bytesOf,
  formatsOf,
  hasValue,
  isSameValue,
  laidOut,
  linesOf,
  readableText,
  textOf,
  textOfBytes,
  unpack,
  type Format,
} from "../../lib/values";
import { summarizedBytesMax } from "../../parts/change";
import { copy, useCommand } from "../../parts/command";
import { Choice, Facts } from "../../parts/controls";
import { Icon } from "../../parts/icon";
import { Pending } from "../../parts/states";
import { t } from "../../texts/texts";
import { ownerLink } from "../sessions";

/** Writer is the change that wrote a line. next is the change after it, if there is one. */
interface Writer {
  change: Change;
  next?: Change;
  isLatest: boolean;
}

/** loadWriters returns who wrote each line. A line that is older than the changes that are read has no writer. */
async function loadWriters(item: Item, at: string | undefined, stop: AbortSignal): Promise<(Writer | undefined)[]> {
  const limit = Math.min(50, Math.ceil((512 << 10) / item.size));
  const { changes } = await readLog(item.name, { limit, decode: true, ...upTo(at) }, stop);
  const newest = changes.findIndex((change) => change.item && isSameValue(change.item, item));
  const created = changes.findIndex((change, i) => i >= newest && change.what === "create");
  const versions = newest < 0 ? [] : changes.slice(newest, created < 0 ? undefined : created + 1).reverse();
  const writers = blame(versions.map((change) => linesOf(readableText(change.item) ?? "")));
  const latest = writers.reduce((a, b) => Math.max(a, b), 0);
  const all = versions.map((change, i): Writer | undefined =>
    i > 0 || change.what === "create" ? { change, next: versions[i + 1], isLatest: i === latest && i > 0 } : undefined,
  );
  return writers.map((version) => all[version]);
}

function WriterLink({ writer: { change, next } }: { writer: Writer }): JSX.Element {
  const address = link("data", change.name, {
    tab: "history",
    a: String(change.command),
    b: next && String(next.command),
  });
  const words = [authorOf(change.by).who, change.time && roughSpan(age(change.time))].filter((text) => text);
  return (
    <a href={address} title={`${visible(change.by ?? "")} ${change.time ? dateTime(change.time) : ""}`}>
      {words.join(", ") || t("revision {n}", { n: count(change.revision ?? change.number) })}
    </a>
  );
}

/** tinted shows comments and the keys of JSON and YAML in a weaker colour. */
function tinted(line: string): ComponentChild {
  if (/^\s*#/.test(line)) return <span class="dim">{line}</span>;
  const key = /^\s*(?:- )?(?:"[^"]{0,200}"|[\w.$/-]{1,200}) ?:(?= |$)/.exec(line)?.[0];
  return key ? [<span class="mid">{key}</span>, <bdi>{line.slice(key.length)}</bdi>] : line;
}

/** usePart returns how much of a long value is shown, and the line that shows more. */
function usePart(first: number, whole: number): [shown: number, more: ComponentChild] {
  const [shown, setShown] = useState(first);
  return [
    shown,
    shown < whole && (
      <div class="fold">
        {t("This is the first {n} % of the value.", { n: Math.max(1, Math.floor((100 * shown) / whole)) })}{" "}
        <button class="link" onClick={() => setShown(shown * 4)}>
          {t("Show more")}
        </button>
      </div>
    ),
  ];
}

function Lines({
  text,
  isTinted,
  writers,
}: {
  text: string;
  isTinted?: boolean;
  writers?: (Writer | undefined)[];
}): JSX.Element {
  const [shown, more] = usePart(16 << 10, text.length);
  const lines = useMemo(() => linesOf(text.slice(0, shown)).map(visible), [text, shown]);
  return (
    <>
      {lines.map((line, i) => (
        <div class={writers ? "value-line with-writer" : "value-line"}>
          {writers && (
            <span class={writers[i]?.isLatest ? "writer latest" : "writer"}>
              {writers[i] && writers[i] !== writers[i - 1] && <WriterLink writer={writers[i]} />}
            </span>
          )}
          <span class="line-number">{i + 1}</span>
          <span class="line-text">{isTinted ? tinted(line) : line}</span>
        </div>
      ))}
      {more}
    </>
  );
}

function HexLines({ bytes }: { bytes: Uint8Array }): JSX.Element {
  const [shown, more] = usePart(4 << 10, bytes.length);
  const width = isPhone.value ? 8 : 16;
  const rows = Array.from({ length: Math.ceil(Math.min(shown, bytes.length) / width) }, (_, i) => [
    ...bytes.subarray(i * width, (i + 1) * width),
  ]);
  return (
    <>
      {rows.map((row, i) => (
        <div class="value-line hex">
          <span class="line-number">{(i * width).toString(16).padStart(4, "0")}</span>
          <span class="line-text">
            {row
              .map((b) => b.toString(16).padStart(2, "0"))
              .join(" ")
              .padEnd(3 * width + 1)}
            <span class="dim">{row.map((b) => (b > 31 && b < 127 ? String.fromCharCode(b) : "·")).join("")}</span>
          </span>
        </div>
      ))}
      {more}
    </>
  );
}

function Unpacked({ item }: { item: Item }): JSX.Element {
  const { data, failure } = useLoad(item.value_base64, () => unpack(item));
  const text = useMemo(() => data && textOfBytes(data.bytes), [data]);
  if (!data) return <Pending failure={failure} />;
  return (
    <>
      {data.isCut && (
        <div class="fold">{t("Only the first {size} were unpacked.", { size: size(data.bytes.length) })}</div>
      )}
      {text === undefined ? <HexLines bytes={data.bytes} /> : <Lines text={laidOut(text)} isTinted />}
    </>
  );
}

function Value({ item }: { item: Item }): JSX.Element {
  const formats = useMemo(() => formatsOf(item), [item]);
  const format = formats.find((one) => one === route.value.parameters.as) ?? formats[0]!;
  const choose = (to: Format): void => goInPlace(linkHere({ as: to === formats[0] ? undefined : to }));
  useShortcuts({ v: () => choose(formats[(formats.indexOf(format) + 1) % formats.length]!) });
  const isBest = format === formats[0];
  const text = useMemo(
    () => (format === "Hex" ? undefined : isBest ? readableText(item) : textOf(item)),
    [item, format],
  );
  const wantsWriters = isBest && text !== undefined && item.size <= summarizedBytesMax && !isPhone.value;
  const writers = useLoad(wantsWriters ? `${item.tag} ${moment.value}` : undefined, (stop) =>
    loadWriters(item, moment.value, stop),
  );
  const hasWriters = wantsWriters && writers.data?.some((writer) => writer) !== false && !writers.failure;
  const notes = {
    Kubernetes: t("read from protobuf"),
    gzip: t("unpacked"),
    JSON: text !== item.value && t("indented here; stored as one line"),
  };
  const copied = item.decoded ?? textOf(item);
  const names: Record<string, string> = { Text: t("Text"), Hex: t("Hex") };
  return (
    <>
      <div class="toolbar">
        <Choice
          label={t("Show as")}
          options={formats.map((one) => [one, names[one] ?? one])}
          chosen={format}
          onChoose={choose}
        />
        <span class="dim cut grow">
          {notes[format as keyof typeof notes] || (hasWriters && t("each line with who wrote it last"))}
        </span>
        {copied !== undefined && (
          <button class="button bare" onClick={() => copy(copied)}>
            <Icon name="copy" /> {t("Copy")}
          </button>
        )}
      </div>
      <div key={format} class="code value" tabindex={0} role="group" aria-label={t("Value")}>
        {format === "gzip" && <Unpacked item={item} />}
        {format === "Hex" && <HexLines bytes={bytesOf(item)} />}
        {text !== undefined && (
          <Lines text={text} isTinted={format !== "Text"} writers={hasWriters ? (writers.data ?? []) : undefined} />
        )}
      </div>
    </>
  );
}

function Stat({ item }: { item: Item }): JSX.Element {
  const znode = isZnode(item.name);
  const owner = item.owner && (
    <a class="link mono" href={ownerLink(item.owner, !znode)}>
      {(znode ? "0x" : "") + item.owner}
    </a>
  );
  return (
    <aside class="details" aria-label="Stat">
      <div>
        <h3>{znode ? "Stat" : t("Key")}</h3>
        <Facts
          facts={[
            [t("Version"), count(item.version)],
            [t("Size"), size(item.size)],
            [t("Changed"), item.changed_at && when(item.changed_at)],
            [t("Created"), item.created_at && when(item.created_at)],
            [t("Revision"), item.revision && count(item.revision)],
            ["mzxid", item.zxids && <span class="mono">0x{item.zxids.modified}</span>],
            ["czxid", item.zxids && <span class="mono">0x{item.zxids.created}</span>],
            [t("Children"), znode && count(item.children ?? 0)],
            ["TTL", item.ttl_ms && span(item.ttl_ms)],
            [znode ? t("Session") : t("Lease"), owner],
          ]}
        />
      </div>
      {item.acl && (
        <div>
          <h3>{t("Access")}</h3>
          <Facts
            facts={item.acl.map((entry) => [
              whoOf(entry),
              <span title={visible(entryText(entry))}>{permissionsOf(entry)}</span>,
            ])}
          />
        </div>
      )}
    </aside>
  );
}

export function ValueTab({ item }: { item: Item }): JSX.Element {
  useCommand(`get ${shellWord(item.name)}${momentFlag(moment.value)}`);
  return (
    <div class="value-tab">
      <div class="column">
        {hasValue(item) ? (
          <Value item={item} />
        ) : (
          <p class="note">{item.value === null ? t("The value is null.") : t("The value is empty.")}</p>
        )}
      </div>
      <Stat item={item} />
    </div>
  );
}

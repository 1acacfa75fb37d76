// Who may do what with an item: its access list, the roles that cover it, and the answer for one user.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { settings } from "../../api/connection";
import { caller } from "../../api/credentials";
import { ask } from "../../api/request";
import type { Item, Right, Rights } from "../../api/types";
import { AccessDialog } from "../../dialogs/write";
import { entryText, permissionsOf, whoOf } from "../../lib/access";
import { useLoad, useDebounced } from "../../lib/load";
import { isZnode, shellWord, visible } from "../../lib/names";
import { moment } from "../../lib/route";
import { useCommand } from "../../parts/command";
import { Section } from "../../parts/controls";
import { Field, openDialog } from "../../parts/dialog";
import { FailureLine } from "../../parts/states";
import { t, word } from "../../texts/texts";

function PlainTable({ titles, rows }: { titles: string[]; rows: (string | JSX.Element)[][] }): JSX.Element {
  return (
    <table class="plain">
      <thead>
        <tr>
          {titles.map((title) => (
            <th>{title}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr>
            {row.map((cell) => (
              <td>{cell}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function reasonOf({ allowed, role, entry, refused_by }: Right): string {
  if (refused_by === "reserved") return "";
  if (!allowed) return refused_by === "roles" ? t("No role allows it.") : t("The ACL does not allow it.");
  const reasons = [
    role && t("the role {role}", { role }),
    entry &&
      t("the entry {entry}", {
        entry: entry.scheme === "digest" ? "digest:" + whoOf(entry) : `${entry.scheme}:${entry.id}`,
      }),
  ];
  return visible(reasons.filter((reason) => reason).join(", "));
}

/** Question answers whether somebody may do something. The member decides that as it would for a real request. */
function Question({ item }: { item: Item }): JSX.Element {
  const [user, setUser] = useState("");
  const [identity, setIdentity] = useState("");
  const query = {
    name: item.name,
    user: useDebounced(user.trim()) || undefined,
    identity: useDebounced(identity.trim()) || undefined,
  };
  const { data, failure } = useLoad(JSON.stringify(query), (stop) => ask<Rights>({ path: "rights", query, stop }), {
    version: item.tag,
  });
  const flags =
    (query.user ? ` --as ${shellWord(query.user)}` : "") +
    (query.identity ? ` --identity ${shellWord(query.identity)}` : "");
  useCommand(`rights ${shellWord(item.name)}${flags}`);
  const { manages, authentication } = caller.value!;
  const yesNo = (allowed: boolean): JSX.Element => (
    <b class={allowed ? undefined : "bad"}>{allowed ? t("yes") : t("no")}</b>
  );
  return (
    <>
      <Section title={query.user || query.identity ? t("What may this user do?") : t("What may you do?")}>
        {manages && (
          <div class="row wrap question">
            {authentication && (
              <Field label={t("Check for another user")} placeholder="ann" value={user} onInput={setUser} />
            )}
            {isZnode(item.name) && (
              <Field
                label={t("Check for a ZooKeeper identity")}
                placeholder="digest:ann, ip:10.0.0.7"
                value={identity}
                onInput={setIdentity}
              />
            )}
          </div>
        )}
        <FailureLine failure={failure} />
        {data && (
          <PlainTable
            titles={[t("Action"), t("Allowed"), t("Because of")]}
            rows={(data.actions ?? []).map((right) => [word(right.action), yesNo(right.allowed), reasonOf(right)])}
          />
        )}
        {!authentication && <p class="dim">{t("Authentication is off, so roles do not count.")}</p>}
      </Section>
      {!!data?.roles?.length && (
        <Section title={t("Roles that cover it")}>
          <PlainTable
            titles={[t("Role"), t("May"), t("Users")]}
            rows={data.roles.map((role) => [
              visible(role.role),
              [role.read && t("read"), role.write && t("write")].filter((may) => may).join(", "),
              visible(role.users?.join(", ") ?? ""),
            ])}
          />
        </Section>
      )}
    </>
  );
}

export function AccessTab({ item }: { item: Item }): JSX.Element {
  const canAsk = !settings.value?.foreign && !moment.value;
  useCommand(canAsk ? undefined : `stat ${shellWord(item.name)}`);
  return (
    <div class="access" tabindex={0} role="group" aria-label={t("Access")}>
      {item.acl && (
        <Section title={t("ACL")}>
          <PlainTable
            titles={[t("Who"), t("May"), t("As ZooKeeper writes it")]}
            rows={item.acl.map((entry) => [
              whoOf(entry),
              permissionsOf(entry),
              <code class="mid">{visible(entryText(entry))}</code>,
            ])}
          />
          {!moment.value && (
            <button class="button" onClick={() => openDialog(<AccessDialog item={item} />)}>
              {t("Change the ACL…")}
            </button>
          )}
        </Section>
      )}
      {canAsk && <Question item={item} />}
      {!canAsk && !item.acl && <p class="note">{t("Roles are known only for now.")}</p>}
    </div>
  );
}

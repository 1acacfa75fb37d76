// What stands in the place of a view that has nothing to show.
import type { ComponentChildren, JSX } from "preact";
import { settings } from "../api/connection";
import { caller } from "../api/credentials";
import type { Failure } from "../api/failure";
import { shellWord } from "../lib/names";
import { t } from "../texts/texts";
import { CommandBox, okapi } from "./command";

export function State({ title, children }: { title: ComponentChildren; children?: ComponentChildren }): JSX.Element {
  return (
    <div class="state">
      <h2>{title}</h2>
      {children}
    </div>
  );
}

/** Loading shows grey bars. They appear only after a moment, so that a fast answer does not flicker. */
export function Loading(): JSX.Element {
  return (
    <div class="loading" role="status" aria-label={t("Loading")}>
      <i />
      <i />
      <i />
    </div>
  );
}

export function OnlyMonitors(): JSX.Element {
  const user = caller.value?.user ?? "";
  return (
    <State title={t("You need the role okapi-monitor to see this.")}>
      <p>{t("You are {user}. Somebody with the role root can give it to you:", { user })}</p>
      <CommandBox command={okapi("role add okapi-monitor")} />
      <CommandBox command={okapi(`user grant-role ${shellWord(user)} okapi-monitor`)} />
    </State>
  );
}

/** Pending stands for data that are not there: they are being loaded, or that has failed. */
export function Pending({ failure }: { failure?: Failure }): JSX.Element {
  if (!failure) return <Loading />;
  const title = failure.code === "compacted" ? t("The history does not go back that far.") : t("This cannot be shown.");
  return (
    <State title={title}>
      <p role="alert">{failure.message}</p>
      {failure.code === "unauthenticated" && settings.value?.relay && (
        <p>{t("End okapi console, and start it again with --user.")}</p>
      )}
    </State>
  );
}

export function FailureLine({ failure }: { failure?: Failure }): JSX.Element | null {
  return failure ? (
    <p class="bad" role="alert">
      {failure.message}
    </p>
  ) : null;
}

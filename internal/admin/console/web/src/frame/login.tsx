import { batch } from "@preact/signals";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clusterName, loadAgain } from "../api/connection";
import { caller, forgetUser, needsLogin, token } from "../api/credentials";
import { ask } from "../api/request";
import type { Token } from "../api/types";
import { useAction } from "../lib/load";
import { Field, Modal } from "../parts/dialog";
import { FailureLine } from "../parts/states";
import { t } from "../texts/texts";

/** stripes returns the path of wavy bands of uneven width, as on the legs of an okapi. */
function stripes(): string {
  let path = "";
  for (let i = 0, y = -20; y < 940; i++) {
    const [width, tilt] = [20 + 11 * Math.sin(i * 2.4), 9 * Math.sin(i * 1.7)];
    path += `M0 ${y}c130-30 200 32 330 ${8 + tilt}s180-26 280-4v${width - tilt}c-100-20-160 26-280 6s-200-34-330-10z`;
    y += width + 24 + 8 * Math.sin(i * 3.1);
  }
  return path;
}

/** Login covers the page. What was typed stays below it, so the end of a token loses nothing. */
export function Login(): JSX.Element {
  const [name, setName] = useState(caller.value?.user ?? "");
  const [password, setPassword] = useState("");
  const action = useAction();
  const title = t("Log in to {cluster}", { cluster: clusterName.value });

  async function logIn(): Promise<void> {
    token.value = "";
    const answer = await ask<Token>({ path: "login", body: { name, password } });
    batch(() => {
      token.value = answer.token;
      if (caller.value?.user && name !== caller.value.user) forgetUser();
      needsLogin.value = false;
      loadAgain();
    });
  }

  return (
    <Modal class="login" label={title}>
      <svg viewBox="0 0 600 900" preserveAspectRatio="xMidYMid slice" aria-hidden="true">
        <path d={stripes()} />
      </svg>
      <form onSubmit={(event) => (event.preventDefault(), action.run(logIn))}>
        <h1>{title}</h1>
        {action.failure?.code === "unauthenticated" ? (
          <p class="bad" role="alert">
            {t("This name and password do not match.")}
          </p>
        ) : (
          <FailureLine failure={action.failure} />
        )}
        <Field label={t("Name")} autocomplete="username" value={name} onInput={setName} />
        <Field
          label={t("Password")}
          type="password"
          autocomplete="current-password"
          value={password}
          onInput={setPassword}
        />
        <button class="button main">{t("Log in")}</button>
        <p class="dim">
          {caller.value?.user
            ? t("Your login has ended. What you typed is kept.")
            : t("Enter the name and password of an etcd user.")}
        </p>
      </form>
    </Modal>
  );
}

// Requests of the HTTP API. docs/api.md describes them.
import { t } from "../texts/texts";
import { checkConnection, hasLeader, home, roundTripMS, settings } from "./connection";
import { credentialHeaders, needsLogin } from "./credentials";
import { Failure } from "./failure";
import type { Problem } from "./types";

export type Query = Record<string, string | number | boolean | undefined>;

export interface Request {
  /** path is the part behind /okapi/v1/. */
  path: string;
  query?: object;
  /** body makes it a POST. */
  body?: object;
  /** member is the id of the member to which the request is forwarded, or "all". */
  member?: string;
  /** accept is the wanted type of the answer. */
  accept?: string;
  stop?: AbortSignal;
}

function isChange({ path, body }: Request): boolean {
  return !!body && !("dry_run" in body) && path !== "findings" && path !== "login";
}

/** noAnswer returns the failure of a request whose answer is missing or cut off. */
function noAnswer(request: Request): Failure {
  if (!request.stop?.aborted) void checkConnection();
  if (isChange(request)) {
    return new Failure({
      code: "unknown-outcome",
      error: t("The member has not answered. The change may or may not have been made."),
    });
  }
  return new Failure({ code: "no-answer", error: t("The member does not answer.") });
}

function queryText(request: Request): string {
  // Without a leader, a read that must be current would wait in vain.
  const query: Query = {
    stale: hasLeader.value || request.body ? undefined : true,
    member: request.member,
    ...request.query,
  };
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  return given.length > 0 ? "?" + new URLSearchParams(given.map(([name, value]) => [name, String(value)])) : "";
}

/** send sends a request. It returns only a successful answer. */
export async function send(request: Request): Promise<Response> {
  // The address may lead to another cluster when it answers again.
  if (roundTripMS.value === undefined)
    throw new Failure({ code: "no-answer", error: t("The member does not answer.") });
  const headers = credentialHeaders(!!settings.value?.relay);
  if (request.accept) headers.set("Accept", request.accept);
  const url = `${home}/okapi/v1/${request.path}${queryText(request)}`;
  const response = await fetch(url, {
    method: request.body ? "POST" : "GET",
    body: request.body && JSON.stringify(request.body),
    headers,
    cache: "no-store",
    signal: request.stop,
  }).catch(() => Promise.reject(noAnswer(request)));
  if (response.ok) return response;
  const text = await response.text().catch(() => "");
  if (!text.startsWith('{"error":')) {
    throw response.status < 500 ? new Failure({ code: "refused", error: text }) : noAnswer(request);
  }
  const problem = JSON.parse(text) as Problem;
  if (problem.code === "unauthenticated" && !settings.value?.relay) needsLogin.value = true;
  throw new Failure(problem);
}

/** ask returns the answer to a request, which is one value. */
export async function ask<T>(request: Request): Promise<T> {
  const response = await send(request);
  return response.json().catch(() => Promise.reject(noAnswer(request))) as Promise<T>;
}

/** valueOfLine returns the value in a line of a list or of Server-Sent Events, or undefined if it has none. */
function valueOfLine<T>(line: string): T | undefined {
  const json = line.replace(/^data: /, "");
  if (json.startsWith('{"error":')) throw new Failure(JSON.parse(json) as Problem);
  return json.startsWith("{") ? (JSON.parse(json) as T) : undefined;
}

/**
 * stream yields the values of a list as they arrive, in batches. The first batch is empty: it says that the answer has
 * begun. A last line with a Problem is thrown.
 */
export async function* stream<T>(request: Request): AsyncGenerator<T[]> {
  const reader = (await send(request)).body!.pipeThrough(new TextDecoderStream()).getReader();
  try {
    yield [];
    for (let rest = ""; ;) {
      const { done, value } = await reader.read().catch(() => Promise.reject(noAnswer(request)));
      if (done) return;
      const lines = value.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop()!;
      const batch: T[] = [];
      try {
        for (const line of lines) {
          const found = valueOfLine<T>(line);
          if (found) batch.push(found);
        }
      } finally {
        if (batch.length > 0) yield batch; // These came before a Problem.
      }
    }
  } finally {
    reader.cancel().catch(() => {}); // This ends the request if the caller has enough.
  }
}

/** list returns the values of a list. */
export function list<T>(request: Request): Promise<T[]> {
  return listFirst<T>(request, Infinity, () => true);
}

/** listFirst returns the wanted values of a list. It ends the request when it has more than most of them. */
export async function listFirst<T>(request: Request, most: number, isWanted: (value: T) => boolean): Promise<T[]> {
  const batches: T[][] = [];
  let length = 0;
  for await (const batch of stream<T>(request)) {
    batches.push(batch.filter(isWanted));
    if ((length += batches.at(-1)!.length) > most) break;
  }
  return batches.flat();
}

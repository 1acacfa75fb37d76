import type { Problem } from "./types";

/** Failure is a Problem that a member has answered, or the lack of an answer. */
export class Failure extends Error {
  readonly code: string;

  constructor(problem: Problem) {
    super(problem.error);
    this.code = problem.code;
  }

  get isMissing(): boolean {
    return this.code === "no-node" || this.code === "key-not-found";
  }

  get isDenied(): boolean {
    return this.code === "permission-denied" || this.code === "no-auth";
  }

  /** isTransient says that the same request may succeed in a moment. */
  get isTransient(): boolean {
    return ["no-answer", "timeout", "not-done", "member-unreachable"].includes(this.code);
  }

  /** isUnknownOutcome says that a change may or may not have been made. */
  get isUnknownOutcome(): boolean {
    return this.code === "unknown-outcome";
  }
}

export function asFailure(error: unknown): Failure {
  return error instanceof Failure ? error : new Failure({ code: "page", error: String(error) });
}

/** orMissing returns undefined in place of the failure that an item does not exist. */
export function orMissing(error: unknown): undefined {
  if (!asFailure(error).isMissing) throw error;
  return undefined;
}

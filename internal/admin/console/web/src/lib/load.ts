// Hooks that load data for a component.
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { generation } from "../api/connection";
import { asFailure, type Failure } from "../api/failure";
import { sleep } from "./timing";

export interface Loaded<T> {
  /** data stays while the same thing is loaded again. */
  data?: T;
  failure?: Failure;
}

export interface LoadOptions {
  /** everyMS loads again and again. A slow answer makes the pause longer. */
  everyMS?: number;
  /** version loads again when it changes. */
  version?: unknown;
}

/** Loader returns data. It may show a part of them before that. */
export type Loader<T> = (stop: AbortSignal, show: (part: T) => void) => Promise<T>;

/**
 * useLoad loads the data that the key names, unless the key is undefined. It loads them again when the member or the
 * user has changed, or when this page has written something.
 */
export function useLoad<T>(key: string | undefined, load: Loader<T>, options: LoadOptions = {}): Loaded<T> {
  const [state, setState] = useState<Loaded<T> & { key?: string; isWhole?: boolean }>({});
  useLayoutEffect(() => {
    if (key === undefined) return;
    const control = new AbortController();
    const stop = control.signal;
    // A part does not replace all that was loaded before.
    const showPart = (data: T): void =>
      setState((old) => (stop.aborted || (old.key === key && old.isWhole) ? old : { key, data }));
    void (async () => {
      do {
        let began = Date.now();
        try {
          const data = await load(stop, showPart);
          if (!stop.aborted) setState({ key, data, isWhole: true });
        } catch (error) {
          const failure = asFailure(error);
          if (failure.code === "no-answer") began = Date.now(); // A timeout is no slow answer.
          const kept = (old: typeof state): T | undefined =>
            old.key === key && failure.isTransient ? old.data : undefined;
          if (!stop.aborted) setState((old) => ({ key, failure, data: kept(old) }));
          if (failure.isTransient && !options.everyMS) {
            await sleep(3000, stop);
            continue;
          }
        }
        if (!options.everyMS) return;
        await sleep(Math.max(options.everyMS, Math.min(30_000, 5 * (Date.now() - began))), stop);
      } while (!stop.aborted);
    })();
    return () => control.abort();
  }, [key, generation.value, options.version, options.everyMS]);
  return state.key === key ? state : {};
}

/** useDebounced returns a text once it has stayed the same for a moment, so that not each typed letter is searched. */
export function useDebounced(text: string): string {
  const [debounced, setDebounced] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setDebounced(text), 120);
    return () => clearTimeout(timer);
  }, [text]);
  return text === "" ? "" : debounced;
}

export interface Action {
  isRunning: boolean;
  failure?: Failure;
  /** run starts the work, unless some is running. */
  run: (work: () => Promise<unknown>) => void;
}

/** useAction keeps the state of work that the user starts. */
export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, "run">>({ isRunning: false });
  function run(work: () => Promise<unknown>): void {
    if (state.isRunning) return;
    setState({ isRunning: true });
    work().then(
      () => setState({ isRunning: false }),
      (error: unknown) => setState({ isRunning: false, failure: asFailure(error) }),
    );
  }
  return { ...state, run };
}

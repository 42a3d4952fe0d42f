import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isOutage, writeCount } from "../session.ts";
import { readThroughOutages } from "./follow.ts";

export interface Loaded<Value> {
  /** The previous value is kept during a reload or an outage, but not after other failures or a change of inputs. */
  readonly value: Value | undefined;
  readonly problem: string;
  readonly isLoading: boolean;
  readonly reload: () => void;
}

const LOADING = { value: undefined, problem: "", isLoading: true };

/**
 * Calls `load` on mount, whenever `inputs` change, after every write of this page, and every `refreshMs` unless a call
 * is in progress. It also calls it until an outage ends. The result of a superseded call is dropped.
 */
export function useLoaded<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  inputs: readonly unknown[],
  refreshMs?: number,
): Loaded<Value> {
  const [count, setCount] = useState(0);
  const [state, setState] = useState<Omit<Loaded<Value>, "reload">>(LOADING);
  const reload = () => setCount((before) => before + 1);
  useLayoutEffect(() => setState(LOADING), [...inputs]);
  useRunning((signal) => {
    setState((before) => ({ ...before, isLoading: true }));
    readThroughOutages(
      signal,
      () => load(signal).then((value) => signal.aborted || setState({ value, problem: "", isLoading: false })),
      (problem, error) =>
        setState((before) =>
          isOutage(error) ? { ...before, problem } : { value: undefined, problem, isLoading: false }
        ),
    );
  }, [...inputs, count, writeCount.value]);
  useEvery(refreshMs, () => state.isLoading || reload());
  return { ...state, reload };
}

/** Calls `run` with a signal that aborts on unmount. A change of `inputs` aborts it too, and calls `run` again. */
export function useRunning(run: (signal: AbortSignal) => void, inputs: readonly unknown[]): void {
  useEffect(() => {
    const abort = new AbortController();
    run(abort.signal);
    return () => abort.abort();
  }, [...inputs]);
}

/** Calls `run` periodically, except while the page is hidden. */
export function useEvery(intervalMs: number | undefined, run: () => void): void {
  const latest = useLatest(run);
  useEffect(() => {
    if (intervalMs === undefined) return;
    const timer = setInterval(() => document.hidden || latest.current(), intervalMs);
    return () => clearInterval(timer);
  }, []);
}

/** Returns a ref to the latest `value`, for callbacks that outlive a render. */
export function useLatest<Value>(value: Value): { readonly current: Value } {
  const latest = useRef(value);
  latest.current = value;
  return latest;
}

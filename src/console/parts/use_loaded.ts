import { useEffect, useRef, useState } from "preact/hooks";
import { explain } from "../session.ts";

export interface Loaded<Value> {
  /** The previous value is kept while a reload is in progress. */
  readonly value: Value | undefined;
  readonly problem: string;
  readonly isLoading: boolean;
  readonly reload: () => void;
}

/** Calls `load` on mount and whenever `inputs` change. The result of a superseded call is dropped. */
export function useLoaded<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  inputs: readonly unknown[],
): Loaded<Value> {
  const [count, setCount] = useState(0);
  const [state, setState] = useState<Omit<Loaded<Value>, "reload">>({ value: undefined, problem: "", isLoading: true });
  useEffect(() => {
    const abort = new AbortController();
    setState(({ value }) => ({ value, problem: "", isLoading: true }));
    load(abort.signal).then(
      (value) => abort.signal.aborted || setState({ value, problem: "", isLoading: false }),
      (error) => abort.signal.aborted || setState({ value: undefined, problem: explain(error), isLoading: false }),
    );
    return () => abort.abort();
  }, [...inputs, count]);
  return { ...state, reload: () => setCount((before) => before + 1) };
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
export function useEvery(intervalMs: number, run: () => void): void {
  const latest = useLatest(run);
  useEffect(() => {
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

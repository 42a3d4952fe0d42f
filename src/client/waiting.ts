/** Waiting that a signal can end. */

import { abortError } from "./error.ts";

/** Longest time that a timer takes; with more it would fire at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** The first that is aborted ends a wait. Unlike `AbortSignal.any`, a list leaves nothing on a long-lived signal. */
export type Signals = readonly (AbortSignal | undefined)[];

/** As `AbortSignal.any`, which on Node.js 20 lets the garbage collector take a timeout before it has fired. */
export function anyOf(...signals: Signals): AbortSignal {
  const sources = signals.filter((signal) => !!signal);
  return sources.length === 1 ? sources[0] : Object.assign(AbortSignal.any(sources), { sources });
}

/** The signals that `anyOf` has combined into `signal`, or else itself. */
export function sourcesOf(signal: AbortSignal & { readonly sources?: readonly AbortSignal[] }): AbortSignal[] {
  return signal.sources?.flatMap(sourcesOf) ?? [signal];
}

/** For a loop over items that have arrived together, whose reader may take long. Throws an EtcdError. */
export function throwIfAborted(...signals: Signals): void {
  for (const signal of signals) if (signal?.aborted) throw abortError(signal);
}

const listeners = new WeakMap<AbortSignal, { readonly all: Set<() => void>; readonly tell: () => void }>();

/** Like `addEventListener`, but all who wait for one signal share a listener: Node.js 20 warns of a leak at the eleventh. */
export function listen(signal: AbortSignal | undefined, onAbort: () => void): void {
  if (signal === undefined) return;
  const shared = listeners.get(signal);
  if (shared !== undefined) return void shared.all.add(onAbort);
  const all = new Set([onAbort]), tell = () => all.forEach((listener) => listener());
  listeners.set(signal, { all, tell });
  signal.addEventListener("abort", tell);
}

export function unlisten(signal: AbortSignal | undefined, onAbort: () => void): void {
  const shared = signal && listeners.get(signal);
  if (!shared?.all.delete(onAbort) || shared.all.size > 0) return;
  listeners.delete(signal!);
  signal!.removeEventListener("abort", shared.tell);
}

/** Give or take a tenth, so that clients that have lost the same server do not all come back at once. */
export async function pause(ms: number, ...signals: Signals): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const waited = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, Math.max(0, Math.min(TIMER_MS_MAX, ms * (0.9 + 0.2 * Math.random()))));
  });
  try {
    await unlessAborted(waited, ...signals);
  } finally {
    clearTimeout(timer);
  }
}

/** The outcome of `action`, or an EtcdError as soon as a signal is aborted; `action` then continues for others. */
export function unlessAborted<Result>(action: Result | Promise<Result>, ...signals: Signals): Promise<Result> {
  return new Promise((resolve, reject) => {
    const stop = () => signals.forEach((signal) => unlisten(signal, check));
    const check = () => {
      const aborted = signals.find((signal) => signal?.aborted);
      if (aborted === undefined) return;
      stop();
      reject(abortError(aborted));
    };
    for (const signal of signals) listen(signal, check);
    check();
    Promise.resolve(action).then(resolve, reject).finally(stop);
  });
}

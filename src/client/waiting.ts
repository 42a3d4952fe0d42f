/** Waits that an AbortSignal can cancel. */

import { timerDelay } from "../base/time/timers.ts";
import { abortError } from "./error.ts";

/** A wait ends when any of these is aborted. Unlike `AbortSignal.any`, a list leaks nothing on a long-lived signal. */
export type Signals = readonly (AbortSignal | undefined)[];

/** Like `AbortSignal.any`, but retains its sources. Node.js 20 may otherwise collect a timeout before it fires. */
export function anyOf(...signals: Signals): AbortSignal {
  const sources = signals.filter((signal) => !!signal);
  return sources.length === 1 ? sources[0] : Object.assign(AbortSignal.any(sources), { sources });
}

/** Returns the signals that `anyOf` has combined into `signal`, or `signal` itself if it is not a combination. */
export function sourcesOf(signal: AbortSignal & { readonly sources?: readonly AbortSignal[] }): AbortSignal[] {
  return signal.sources?.flatMap(sourcesOf) ?? [signal];
}

/** Throws an EtcdError if a signal is aborted. Loops call it between buffered items, since a consumer may be slow. */
export function throwIfAborted(...signals: Signals): void {
  for (const signal of signals) if (signal?.aborted) throw abortError(signal);
}

const listeners = new WeakMap<AbortSignal, { readonly all: Set<() => void>; readonly tell: () => void }>();

/** Like `addEventListener`, but with one shared listener per signal. Node.js 20 warns of a leak at the eleventh. */
export function listen(signal: AbortSignal | undefined, onAbort: () => void): void {
  if (!signal) return;
  const shared = listeners.get(signal);
  if (shared) return void shared.all.add(onAbort);
  const all = new Set([onAbort]);
  const tell = () => all.forEach((listener) => listener());
  listeners.set(signal, { all, tell });
  signal.addEventListener("abort", tell);
}

export function unlisten(signal: AbortSignal | undefined, onAbort: () => void): void {
  const shared = signal && listeners.get(signal);
  if (!shared?.all.delete(onAbort) || shared.all.size > 0) return;
  listeners.delete(signal!);
  signal!.removeEventListener("abort", shared.tell);
}

/** Sleeps for `ms` with 10% jitter, so that clients that have lost the same server do not all return at once. */
export async function pause(ms: number, ...signals: Signals): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const waited = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, timerDelay(ms * (0.9 + 0.2 * Math.random())));
  });
  try {
    await unlessAborted(waited, ...signals);
  } finally {
    clearTimeout(timer);
  }
}

/** Settles as `action` does, or rejects with an EtcdError once a signal is aborted. `action` is not canceled. */
export function unlessAborted<Result>(action: Result | Promise<Result>, ...signals: Signals): Promise<Result> {
  return new Promise((resolve, reject) => {
    const stop = () => signals.forEach((signal) => unlisten(signal, check));
    const check = () => {
      const aborted = signals.find((signal) => signal?.aborted);
      if (!aborted) return;
      stop();
      reject(abortError(aborted));
    };
    for (const signal of signals) listen(signal, check);
    check();
    Promise.resolve(action).then(resolve, reject).then(stop);
  });
}

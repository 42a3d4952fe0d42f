/** Waiting in real time. Tests on a simulated clock use the `until` of their cluster instead. */

/** Generous, because only a test that fails waits for it. */
const TIMEOUT_MS = 60_000;
const POLL_MS_MIN = 2;
const POLL_MS_MAX = 20;

export interface Waiting {
  /** Default: a minute. */
  readonly timeoutMs?: number;
  /** The pause between attempts. Default: a few milliseconds. */
  readonly pollMs?: number;
  /** An attempt that throws is repeated, and the last error is part of the failure. Default: it ends the wait. */
  readonly retriesErrors?: boolean;
}

/** Describes the awaited condition in the error message. A function is called only when the wait fails. */
export type Goal = string | (() => string);

/** Polls until `look` returns neither false nor undefined, and returns that. Without `what`, a failure quotes `look`. */
export async function until<T>(
  look: () => T | false | undefined | Promise<T | false | undefined>,
  what: Goal = `${look}`,
  { timeoutMs = TIMEOUT_MS, pollMs, retriesErrors = false }: Waiting = {},
): Promise<T> {
  const deadlineMs = performance.now() + timeoutMs;
  let lastError = "";
  for (let count = 0;; count++) {
    try {
      const found = await look();
      if (found !== false && found !== undefined) return found;
    } catch (error) {
      if (!retriesErrors) throw error;
      lastError = `\n${error}`;
    }
    if (performance.now() > deadlineMs) {
      const text = typeof what === "string" ? what : what();
      throw new Error(`timed out after ${timeoutMs / 1000} s waiting for: ${text}${lastError}`);
    }
    await delay(pollMs ?? Math.min(POLL_MS_MIN + count, POLL_MS_MAX));
  }
}

/** Throws unless the promise settles in time. */
export async function within<T>(ms: number, promise: Promise<T>): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no result within ${ms} ms`)), ms);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Part of the client's CommonJS build, which loads it first. Jest's jsdom environment hides web APIs that both Node.js
 * and browsers have, and this supplies those that the client needs. Everywhere else it changes nothing.
 */

function nodeGlobals(): typeof globalThis {
  return require("node:vm").runInThisContext("globalThis");
}

function forwardAbort(sources: readonly AbortSignal[], target: AbortController): AbortSignal {
  for (const source of sources) {
    if (source.aborted) target.abort(source.reason);
    else source.addEventListener("abort", () => target.abort(source.reason));
  }
  return target.signal;
}

// The text codecs must be global, because the library behind `keelson/descriptors` looks for them there.
globalThis.TextEncoder ??= nodeGlobals().TextEncoder;
globalThis.TextDecoder ??= nodeGlobals().TextDecoder;

// Supply the AbortSignal functions that the jsdom of Jest 29 lacks.
AbortSignal.any ??= (sources: AbortSignal[]): AbortSignal => forwardAbort(sources, new AbortController());
AbortSignal.timeout ??= (ms: number): AbortSignal => {
  const deadline = new AbortController();
  setTimeout(() => deadline.abort(new DOMException("The operation timed out.", "TimeoutError")), ms);
  return deadline.signal;
};
AbortSignal.prototype.throwIfAborted ??= function (this: AbortSignal): void {
  if (this.aborted) throw this.reason;
};

/**
 * This `fetch` is visible only to the client, so that the other code under test gains no network access. A test's own
 * global `fetch` takes precedence.
 */
export function fetch(url: string, init: RequestInit): Promise<Response> {
  if (globalThis.fetch !== undefined) return globalThis.fetch(url, init);
  const node = nodeGlobals();
  // Node.js accepts only its own signals.
  return node.fetch(url, { ...init, signal: init.signal && forwardAbort([init.signal], new node.AbortController()) });
}

/**
 * A connection pool for `fetch` that shares nothing with the runtime's own. The runtime's pool would reuse its
 * connections to a failed member: Node.js and Bun close only the connection of an aborted request, and Deno keeps its
 * HTTP/2 connection even then.
 */

export interface FetchPool {
  /** The options of `fetch` that select the pool. */
  readonly options: object;
  close(): void;
}

interface Agent {
  readonly constructor: new (options: object) => Agent;
  readonly dispatch: unknown;
  readonly [field: symbol]: object;
  destroy(): Promise<void>;
}

interface Runtime {
  readonly Bun?: { readonly FetchSession?: new () => { close(): void } };
  readonly Deno?: { createHttpClient?(options: object): { close(): void } };
  readonly process?: { readonly versions?: { readonly undici?: string } };
  readonly [dispatcher: symbol]: Agent | undefined;
}

/** Opens a new pool. Returns undefined if the runtime has no API for that, as in browsers. */
export function openPool(): FetchPool | undefined {
  const runtime = globalThis as unknown as Runtime;
  const { Bun, Deno } = runtime;
  if (Bun === undefined && Deno === undefined) return openAgent(runtime);
  const pool = Bun?.FetchSession ? new Bun.FetchSession() : Deno?.createHttpClient?.({});
  return pool && { options: Bun ? { session: pool } : { client: pool }, close: () => pool.close() };
}

/**
 * Node.js does not export undici's `Agent`, so this copies the global one. It returns undefined if the global
 * dispatcher is a proxy, mock or interceptor, which must not be bypassed.
 */
function openAgent(runtime: Runtime): FetchPool | undefined {
  const version = parseInt(runtime.process?.versions?.undici ?? "") >= 8 ? 2 : 1;
  const shared = runtime[Symbol.for(`undici.globalDispatcher.${version}`)];
  if (shared?.constructor.name !== "Agent" || shared.dispatch !== shared.constructor.prototype.dispatch) {
    return undefined;
  }
  const [options, factory] = ["options", "factory"].map((name) =>
    Object.getOwnPropertySymbols(shared).find(({ description }) => description === name)
  );
  if (options === undefined || factory === undefined) return undefined;
  const dispatcher = new shared.constructor({ ...shared[options], factory: shared[factory] });
  return { options: { dispatcher }, close: () => void dispatcher.destroy() };
}

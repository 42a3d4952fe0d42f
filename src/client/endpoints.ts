/** The endpoints of a cluster: calls go to one of them until it fails, then to the next. */

import { CLIENT_ATTEMPTS_MAX, CLIENT_CONNECT_MS, CLIENT_RETRY_MS } from "../base/limits.ts";
import { abortError, EtcdError } from "./error.ts";
import { failuresText, firstConnected, isHopeless } from "./reach.ts";
import type { Transport } from "./transport.ts";
import { pause, unlessAborted } from "./waiting.ts";

export class Endpoints {
  readonly #transports: readonly Transport[];
  /** Milliseconds for which servers that cannot be reached are tried again. */
  readonly connectTimeoutMs: number;
  /** Index of the endpoint that the next call asks. */
  #current = 0;
  /** The endpoint that has responded last. */
  #lastResponder: Transport | undefined;
  /** The search for an endpoint that accepts a connection, which concurrent calls share. */
  #reaching: Promise<void> | undefined;
  readonly #closing = new AbortController();

  /** At least one transport. */
  constructor(transports: readonly Transport[], connectTimeoutMs: number = CLIENT_CONNECT_MS) {
    this.#transports = transports;
    this.connectTimeoutMs = connectTimeoutMs;
  }

  get transport(): Transport {
    return this.#transports[this.#current];
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /** Whether a call that must not be made twice may go to the present endpoint without a look whether it is there. */
  get isTrusted(): boolean {
    const { transport } = this;
    return this.#transports.length === 1 || transport.tellsUnsent || transport === this.#lastResponder;
  }

  /** Whether no server has been reached since `sinceMs` for longer than the client waits, or there is no point in waiting. */
  isGivenUp(error: EtcdError, sinceMs: number): boolean {
    if (error.code !== "UNAVAILABLE") return false;
    return performance.now() - sinceMs >= this.connectTimeoutMs || (this.#transports.length === 1 && isHopeless(error));
  }

  /**
   * Where there is a choice and the present endpoint is not connected, moves to the first one that is. Undefined: there is
   * nothing to wait for. Rejects with an EtcdError.
   */
  reach(signal: AbortSignal | undefined): Promise<void> | undefined {
    const transports = this.#transports;
    if (transports.length === 1 || this.transport.isConnected !== false) return undefined;
    const inOrder = [...transports.slice(this.#current), ...transports.slice(0, this.#current)];
    this.#reaching ??= firstConnected(inOrder, this.connectTimeoutMs, this.closed).then(
      (first) => void (this.#current = transports.indexOf(first)),
      (error) => Promise.reject(this.closed.aborted ? abortError(this.closed) : error),
    ).finally(() => this.#reaching = undefined);
    return unlessAborted(this.#reaching, signal);
  }

  /** Leaves `from` for the next endpoint, unless another call has done so already. */
  moveOn(from: Transport): void {
    if (this.transport === from) this.#current = (this.#current + 1) % this.#transports.length;
  }

  /**
   * Makes a call until it succeeds. One that no server has seen is made again; after other errors `mayRepeat` decides.
   * Servers that cannot be reached are tried for `connectTimeoutMs`, or with `waitsForReady` until `signal` is aborted.
   * Rejects with the last EtcdError.
   */
  async attempt<Result>(
    call: (transport: Transport) => Promise<Result>,
    mayRepeat: (error: EtcdError) => boolean,
    signal: AbortSignal | undefined,
    waitsForReady = false,
  ): Promise<Result> {
    const { length } = this.#transports;
    const beganMs = performance.now();
    const failures = new Map<Transport, string>();
    for (let count = 1, unreached = 0, hopeless = 0;; count++) {
      if (this.closed.aborted) throw abortError(this.closed);
      const reaching = this.reach(signal);
      try {
        if (reaching !== undefined) await reaching;
      } catch (error) {
        if (!waitsForReady || signal?.aborted || isHopeless(error as EtcdError)) throw error;
        await pause(CLIENT_RETRY_MS, signal);
        continue;
      }
      const { transport } = this;
      try {
        const result = await call(transport);
        this.#lastResponder = transport;
        return result;
      } catch (error) {
        if (this.closed.aborted) throw abortError(this.closed);
        if (!(error instanceof EtcdError) || signal?.aborted) throw error;
        const isElsewhere = error.code === "etcdserver: rpc not supported for learner" && length > 1;
        const isRepeated = error.isUnsent || isElsewhere || mayRepeat(error);
        // Also where this call ends here: the next one had better ask another.
        if (isRepeated || error.status === "UNAVAILABLE") this.moveOn(transport);
        if (!isRepeated || (count >= CLIENT_ATTEMPTS_MAX && !error.isUnsent)) throw error;
        if (error.code === "UNAVAILABLE") {
          unreached++;
          failures.set(transport, error.message);
        }
        if (isHopeless(error)) hopeless++;
        if (hopeless >= length) throw summaryOf(error, failures);
        const isPatient = waitsForReady && error.isUnsent;
        if (!isPatient && unreached >= length && performance.now() - beganMs >= this.connectTimeoutMs) {
          throw summaryOf(error, failures);
        }
      }
      // As in Go's client: without a pause until a quorum was asked.
      if (count % (Math.floor(length / 2) + 1) !== 0) continue;
      await pause(unreached > length ? 4 * CLIENT_RETRY_MS : CLIENT_RETRY_MS, signal);
    }
  }

  /** Ends everything that is under way. */
  close(): void {
    this.#closing.abort(new EtcdError("CANCELED", "the client was closed"));
    for (const transport of this.#transports) transport.close();
  }
}

/** The last error, with the failure of every endpoint that was tried. */
function summaryOf(last: EtcdError, failures: ReadonlyMap<Transport, string>): EtcdError {
  if (last.code !== "UNAVAILABLE" || new Set(failures.values()).size <= 1) return last;
  return new EtcdError(last.status, failuresText([...failures]), { cause: last.cause, isUnsent: last.isUnsent });
}

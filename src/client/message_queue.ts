import { abortError, type EtcdError } from "./error.ts";
import type { CallListener, Headers, Transport, TransportCall } from "./transport.ts";
import { listen, unlisten } from "./waiting.ts";

/** The call is paused when this many responses are unread. */
const CLIENT_QUEUE_LENGTH_MAX = 64;

/** Buffers the responses of a streaming call, and applies backpressure to the server if the reader falls behind. */
export class MessageQueue implements CallListener {
  /**
   * How long the call waits for a silent member before it fails over. It is cleared by the first response, after which
   * the call cannot be retried.
   */
  patienceMs: number | undefined;
  readonly #call: TransportCall;
  readonly #signal: AbortSignal | undefined;
  readonly #onAbort = () => {
    this.#messages.length = 0;
    this.onEnd(abortError(this.#signal!));
  };
  readonly #messages: Uint8Array[] = [];
  #end: { readonly error: EtcdError | undefined } | undefined;
  #wake: (() => void) | undefined;
  #isPaused = false;

  /** Starts a call to `path`, and sends its only request. Throws an EtcdError if `signal` is aborted already. */
  constructor(
    transport: Transport,
    path: string,
    request: Uint8Array,
    headers: Headers,
    signal: AbortSignal | undefined,
  ) {
    if (signal?.aborted) throw abortError(signal);
    this.#signal = signal;
    this.#call = transport.open(path, headers, this);
    listen(signal, this.#onAbort);
    this.#call.send(request);
    this.#call.end();
  }

  onMessage(message: Uint8Array): void {
    this.patienceMs = undefined;
    this.#messages.push(message);
    if (this.#messages.length >= CLIENT_QUEUE_LENGTH_MAX && !this.#isPaused) {
      this.#isPaused = true;
      this.#call.pause();
    }
    this.#wake?.();
  }

  onEnd(error: EtcdError | undefined): void {
    this.#end ??= { error };
    this.#wake?.();
  }

  /** Resolves when a response is available, or the call has ended with OK. Rejects with the EtcdError that ended it. */
  async ready(): Promise<void> {
    while (this.#messages.length === 0 && this.#end === undefined) {
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    if (this.#messages.length === 0 && this.#end?.error !== undefined) throw this.#end.error;
  }

  /** Resolves to the next response, or to undefined at the end of the stream. Rejects as `ready` does. */
  async next(): Promise<Uint8Array | undefined> {
    await this.ready();
    const message = this.#messages.shift();
    if (message === undefined) return undefined;
    if (this.#isPaused && this.#messages.length === 0) {
      this.#isPaused = false;
      this.#call.resume();
    }
    return message;
  }

  /** Cancels the call and removes its abort listener. The reader must call this, even if the call has ended. */
  close(): void {
    unlisten(this.#signal, this.#onAbort);
    this.#call.cancel();
  }
}

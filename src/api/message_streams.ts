/** The messages of a streaming call as async iterables, with back pressure in both directions. */
import type { Call, StreamCall } from "../transport/rpc/call/mod.ts";

/** Suspends the handler of a stream until something happens, or until its call is canceled. One wait at a time. */
export class Wakeup {
  readonly #call: Call;
  #resolve: (() => void) | undefined = undefined;

  constructor(call: Call) {
    this.#call = call;
    call.onCancel(this.wake);
  }

  /** Ends the current wait, if any. It has no effect on later waits. */
  readonly wake = (): void => this.#resolve?.();

  wait(): Promise<void> {
    return this.#call.isClosed ? Promise.resolve() : new Promise((resolve) => this.#resolve = resolve);
  }
}

/**
 * Returns the decoded requests of a stream as an async iterable. When a request arrives, the call is paused until the
 * consumer asks for the next one.
 */
export function requestsOf<Request>(call: StreamCall, read: (bytes: Uint8Array) => Request): AsyncIterable<Request> {
  const arrived: Request[] = [];
  const wakeup = new Wakeup(call);
  let isHalfClosed = false;
  call.onMessage((bytes) => {
    arrived.push(read(bytes.slice()));
    call.pause();
    wakeup.wake();
  });
  call.onHalfClose(() => {
    isHalfClosed = true;
    wakeup.wake();
  });
  return (async function* () {
    while (!call.isClosed) {
      if (arrived.length > 0) {
        yield* arrived.splice(0);
        call.resume();
      } else if (isHalfClosed) return;
      else await wakeup.wait();
    }
  })();
}

/**
 * Sends the responses no faster than the client reads them, and ends the call. Rejects with what `responses` throws.
 */
export async function sendAll<Response>(
  call: StreamCall,
  responses: AsyncIterable<Response>,
  encode: (response: Response) => Uint8Array,
): Promise<void> {
  const drained = new Wakeup(call);
  call.onDrain(drained.wake);
  for await (const response of responses) {
    if (!call.send(encode(response))) await drained.wait();
    if (call.isClosed) return;
  }
  call.end();
}

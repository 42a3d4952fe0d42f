import type { Http2Exchange } from "../transport/rpc/http2/mod.ts";
import type { RequestBody } from "./connect/mod.ts";

/** A request on HTTP/2. Only `bodyChunks` can read its body, which bypasses fetch to save the cost of a web stream. */
export class ExchangeRequest extends Request implements RequestBody {
  readonly chunks: AsyncIterable<Uint8Array>;

  constructor(exchange: Http2Exchange, url: string, headers: Headers, gone: AbortSignal) {
    super(url, { method: exchange.method, headers, signal: gone });
    this.chunks = new ExchangeChunks(exchange, gone);
  }
}

/** The exchange is paused while a chunk waits for the reader. */
class ExchangeChunks implements AsyncIterableIterator<Uint8Array> {
  readonly #exchange: Http2Exchange;
  readonly #gone: AbortSignal;
  readonly #unread: Uint8Array[] = [];
  #isComplete = false;
  #wake: (() => void) | undefined = undefined;

  constructor(exchange: Http2Exchange, gone: AbortSignal) {
    this.#exchange = exchange;
    this.#gone = gone;
    exchange.onData((chunk) => {
      this.#unread.push(chunk.slice());
      if (this.#wake === undefined) exchange.pause();
      this.#wakeReader();
    });
    exchange.onEnd(() => {
      this.#isComplete = true;
      this.#wakeReader();
    });
    gone.addEventListener("abort", () => this.#wakeReader());
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#unread.length === 0 && !this.#isComplete && !this.#gone.aborted) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#exchange.resume();
      });
    }
    if (this.#gone.aborted && !this.#isComplete) throw new Error("the client went away");
    const value = this.#unread.shift();
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  #wakeReader(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}

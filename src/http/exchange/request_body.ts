import type { HttpExchange } from "../../io/net.ts";
import { CANCELED } from "../../transport/rpc/call/mod.ts";

/** Takes a chunk of a body, which it may keep. While a promise that it returns is pending, the client is held back. */
export type ChunkReader = (chunk: Uint8Array) => void | Promise<void>;

export interface RequestBody {
  /**
   * Passes the whole body to `take`; call it only once. Rejects if `take` fails, or with CANCELED if the body is cut
   * short.
   */
  read(take: ChunkReader): Promise<void>;
  /** Makes reading an incomplete body fail with CANCELED. It is called when the client has left. */
  cancel?(): void;
}

export const NO_BODY: RequestBody = { read: () => Promise.resolve() };

interface Reader {
  readonly take: ChunkReader;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** The body of an exchange, which is paused while a chunk waits for its reader. */
export class ExchangeBody implements RequestBody {
  readonly #exchange: HttpExchange;
  #state: "open" | "complete" | "canceled" = "open";
  #unread: Uint8Array | undefined = undefined;
  #reader: Reader | undefined = undefined;

  constructor(exchange: HttpExchange) {
    this.#exchange = exchange;
    // A paused exchange delivers neither data nor its end.
    exchange.onData((chunk) => this.#pass(new Uint8Array(chunk)));
    exchange.onEnd(() => {
      this.#state = "complete";
      this.#reader?.resolve();
    });
  }

  read(take: ChunkReader): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#state === "complete") return resolve();
      if (this.#state === "canceled") return reject(CANCELED);
      this.#reader = { take, resolve, reject };
      const unread = this.#unread;
      this.#unread = undefined;
      if (unread !== undefined && this.#pass(unread)) this.#exchange.resume();
    });
  }

  cancel(): void {
    if (this.#state === "open") this.#fail(CANCELED);
  }

  /** Passes a chunk to the reader, or keeps it. Returns false if that has paused the exchange. */
  #pass(chunk: Uint8Array): boolean {
    try {
      if (this.#reader === undefined) this.#unread = chunk;
      else {
        const wait = this.#reader.take(chunk);
        if (wait === undefined) return true;
        wait.then(() => this.#exchange.resume(), (reason) => this.#fail(reason));
      }
    } catch (reason) {
      this.#fail(reason);
    }
    this.#exchange.pause();
    return false;
  }

  /** Rejects the pending read. The transport discards the rest of the body once the response is complete. */
  #fail(reason: unknown): void {
    this.#state = "canceled";
    this.#reader?.reject(reason);
    this.#reader = undefined;
  }
}

import { concatBytes } from "../../base/bytes.ts";
import type { HttpExchange } from "../../io/net.ts";

/** The maximum total size of all request bodies that are still arriving. A request that exceeds it gets a 503. */
const PEER_BODIES_SIZE_MAX = 256 * 1024 * 1024;

/** Why a request body is rejected. */
export type BodyError = "too large" | "no room";

/** Buffers request bodies in memory, and limits the total size of those that are still arriving. */
export class Bodies {
  /** Bytes of the bodies that are not complete yet. */
  #size = 0;

  /**
   * Buffers a request's body, and calls `whole` once, with the body or with the reason why it is rejected. If the
   * request breaks off, `whole` is not called.
   */
  gather(exchange: HttpExchange, sizeMax: number, whole: (body: Uint8Array | BodyError) => void): void {
    let chunks: Uint8Array[] = [];
    let size = 0;
    let isDone = false;
    const release = (): void => {
      isDone = true;
      this.#size -= size;
      chunks = [];
    };
    const refuse = (why: BodyError): void => {
      release();
      whole(why);
    };
    exchange.onData((chunk) => {
      if (isDone) return;
      if (size + chunk.length > sizeMax) return refuse("too large");
      // The total limit does not apply to a single body, which may be as large as any message.
      if (this.#size > size && this.#size + chunk.length > PEER_BODIES_SIZE_MAX) return refuse("no room");
      chunks.push(chunk.slice());
      size += chunk.length;
      this.#size += chunk.length;
    });
    exchange.onEnd(() => {
      if (isDone) return;
      const body = concatBytes(chunks);
      release();
      whole(body);
    });
    exchange.onAbort(() => {
      if (!isDone) release();
    });
  }
}

import { Code, ConnectError } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";

/** Reserves `size` bytes in the client's memory budget. Returns a promise if it has to wait for them. */
export type Hold = (size: number) => Promise<void> | undefined;

/**
 * Decompresses one request at a time, because each may grow a thousandfold before its size is known and can be charged
 * to the memory budget.
 */
export class Inflater {
  #last: Promise<void> = Promise.resolve();

  /**
   * Decompresses a request, and calls `hold` to reserve memory for the result. If `hold` has to wait, the result is
   * dropped, and the request is decompressed again after the wait.
   */
  async inflate(compressed: Uint8Array, sizeMax: number, hold: Hold): Promise<Uint8Array> {
    const { bytes, wait } = await this.#enqueue(compressed, sizeMax, (bytes) => {
      const wait = hold(bytes.length);
      return { wait, bytes: wait === undefined ? bytes : undefined };
    });
    await wait;
    return bytes ?? await this.#enqueue(compressed, sizeMax, (bytes) => bytes);
  }

  #enqueue<Result>(compressed: Uint8Array, sizeMax: number, use: (bytes: Uint8Array) => Result): Promise<Result> {
    const result = this.#last.then(() => decompress(compressed, sizeMax)).then(use);
    this.#last = result.then(() => {}, () => {});
    return result;
  }
}

async function decompress(compressed: Uint8Array, sizeMax: number): Promise<Uint8Array> {
  try {
    const { buffer, byteOffset, length } = await compressionGzip.decompress(compressed, sizeMax);
    // Return a plain Uint8Array: handlers rely on `slice` making a copy, and `Buffer.slice` does not.
    return new Uint8Array(buffer, byteOffset, length);
  } catch (reason) {
    // The library reports truncated input as an internal error, but it is the client's fault.
    const { code, rawMessage } = ConnectError.from(reason);
    throw code === Code.Internal ? new ConnectError(rawMessage, Code.InvalidArgument) : reason;
  }
}

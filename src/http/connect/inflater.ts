import { compressionGzip } from "@connectrpc/connect-node";

/** Decompresses one request at a time, because each may grow a thousandfold before its size is known and can be counted. */
export class Inflater {
  #last: Promise<void> = Promise.resolve();

  /** `hold` counts the result. If it has to wait for memory, the result is dropped meanwhile, and made again afterwards. */
  async inflate(
    compressed: Uint8Array,
    sizeMax: number,
    hold: (size: number) => Promise<void> | undefined,
  ): Promise<Uint8Array> {
    const { bytes, wait } = await this.#enqueue(compressed, sizeMax, (bytes) => {
      const wait = hold(bytes.length);
      return { wait, bytes: wait === undefined ? bytes : undefined };
    });
    await wait;
    return bytes ?? await this.#enqueue(compressed, sizeMax, (bytes) => bytes);
  }

  #enqueue<Result>(compressed: Uint8Array, sizeMax: number, use: (bytes: Uint8Array) => Result): Promise<Result> {
    const result = this.#last.then(() => compressionGzip.decompress(compressed, sizeMax)).then(use);
    this.#last = result.then(() => {}, () => {});
    return result;
  }
}

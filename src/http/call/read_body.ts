/** Reads the body of a request that is executed only once all of it has arrived. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { HttpRequest } from "../exchange/mod.ts";
import type { RequestRoom } from "./room.ts";

/**
 * A larger message is decompressed, or parsed as JSON, only after `Central.checkCaller`. Up to this size, the costliest
 * JSON takes less than 50 ms.
 */
export const UNCHECKED_SIZE_MAX = 32 * 1024;

/**
 * Gives `take` each chunk once `room` has reserved memory for it. Rejects with what `take` throws, or with an RpcError.
 */
export function readBody(
  request: HttpRequest,
  room: RequestRoom,
  take: (chunk: Uint8Array) => void | Promise<void>,
): Promise<void> {
  return request.body.read((chunk) => room.add(chunk.length)?.then(() => take(chunk)) ?? take(chunk));
}

/** Reads the whole body. Rejects with `tooLarge()` as soon as it is known to exceed `room.limit`. */
export async function readBytes(request: HttpRequest, room: RequestRoom, tooLarge: () => Error): Promise<Uint8Array> {
  const { announcedSize, limit } = room;
  const bytes = new GrowingBytes(announcedSize || limit);
  if (announcedSize > limit) throw tooLarge();
  await readBody(request, room, (chunk) => {
    if (bytes.size + chunk.length > limit) throw tooLarge();
    bytes.add(chunk);
  });
  return bytes.view();
}

/** Joins chunks in a buffer that grows only as they arrive, whatever size was announced. A sole chunk is not copied. */
export class GrowingBytes {
  size = 0;
  readonly #sizeMax: number;
  #buffer = EMPTY_BYTES;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  add(chunk: Uint8Array): void {
    const start = this.size;
    this.size += chunk.length;
    if (start === 0) return void (this.#buffer = chunk);
    if (this.size > this.#buffer.length) {
      const larger = new Uint8Array(Math.max(this.size, Math.min(this.#sizeMax, start + this.size)));
      larger.set(this.#buffer);
      this.#buffer = larger;
    }
    this.#buffer.set(chunk, start);
  }

  view(): Uint8Array {
    return this.size < this.#buffer.length ? this.#buffer.subarray(0, this.size) : this.#buffer;
  }
}

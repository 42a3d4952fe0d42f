import type { MessageBody, SharedTail } from "../../transport/rpc/call/mod.ts";

/** A message body whose first `skippedSize` bytes are replaced by `prefix`. */
export class PrefixedBody implements MessageBody {
  readonly size: number;
  readonly rewind: (() => void) | undefined;
  readonly whenReadable: (() => Promise<void>) | undefined;
  readonly tail: SharedTail | undefined;
  readonly #body: MessageBody;
  #prefixLeft: Uint8Array;
  #skippedLeft: number;

  constructor(prefix: Uint8Array, body: MessageBody, skippedSize = 0) {
    this.#body = body;
    this.#prefixLeft = prefix;
    this.#skippedLeft = skippedSize;
    this.size = prefix.length + body.size - skippedSize;
    this.tail = body.tail !== undefined && body.tail.size <= body.size - skippedSize ? body.tail : undefined;
    this.whenReadable = body.whenReadable?.bind(body);
    this.rewind = body.rewind && (() => {
      this.#prefixLeft = prefix;
      this.#skippedLeft = skippedSize;
      body.rewind?.();
    });
  }

  read(target: Uint8Array): number {
    while (this.#skippedLeft > 0) {
      const size = this.#body.read(target.subarray(0, this.#skippedLeft));
      if (size === 0) return 0;
      this.#skippedLeft -= size;
    }
    if (this.#prefixLeft.length === 0) return this.#body.read(target);
    const part = this.#prefixLeft.subarray(0, target.length);
    target.set(part);
    this.#prefixLeft = this.#prefixLeft.subarray(part.length);
    return part.length;
  }

  close(): void {
    this.#body.close();
  }
}

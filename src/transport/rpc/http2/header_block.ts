import type { UnreadInput } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { ConnectionError } from "./connection_error.ts";
import { ErrorCode, FRAME_HEADER_SIZE } from "../common/mod.ts";

/**
 * The size limit for an encoded header block. Frame headers are included, so that empty frames count too. A larger
 * block ends the connection (ENHANCE_YOUR_CALM), since skipping it would desynchronize the header table.
 */
const HTTP2_HEADER_BLOCK_SIZE_MAX = 256 * 1024;

/** A header block whose CONTINUATION frames are still to come. No other frame may come between. */
export class HeaderBlock {
  /** The stream of the incomplete block, or 0 if there is none. */
  streamId = 0;
  /** The flags and the stream dependency of the block's HEADERS frame. */
  flags = 0;
  dependsOn = 0;
  readonly #unread: UnreadInput;
  #bytes: Uint8Array = EMPTY_BYTES;
  #size = 0;
  #frameCount = 0;

  constructor(unread: UnreadInput) {
    this.#unread = unread;
  }

  begin(streamId: number, flags: number, dependsOn: number): void {
    this.streamId = streamId;
    this.flags = flags;
    this.dependsOn = dependsOn;
    this.#frameCount = 0;
    this.#size = 0;
  }

  /** Adds the content of one frame. */
  add(bytes: Uint8Array, start: number, end: number): void {
    this.#frameCount++;
    const size = this.#size + end - start;
    if (size + this.#frameCount * FRAME_HEADER_SIZE > HTTP2_HEADER_BLOCK_SIZE_MAX) {
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, "header block too large");
    }
    if (this.#bytes.length < size) {
      const grown = new Uint8Array(Math.max(size, this.#bytes.length * 2));
      this.#unread.set(grown.length);
      grown.set(this.#bytes.subarray(0, this.#size));
      this.#bytes = grown;
    }
    this.#bytes.set(bytes.subarray(start, end), this.#size);
    this.#size = size;
  }

  /** Returns the complete block, and resets this object. */
  take(): Uint8Array {
    const block = this.#bytes.subarray(0, this.#size);
    this.clear();
    return block;
  }

  clear(): void {
    this.streamId = 0;
    this.#unread.set(0);
    this.#bytes = EMPTY_BYTES;
  }
}

import type { UnreadInput } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { ConnectionError } from "./connection_error.ts";
import { ErrorCode, FRAME_HEADER_SIZE } from "../common/mod.ts";

/**
 * Size of a header block as it arrives: coded, and with the headers of its frames, so that empty frames count too. Above it the
 * connection ends (ENHANCE_YOUR_CALM), as its header table is lost.
 */
const HTTP2_HEADER_BLOCK_SIZE_MAX = 256 * 1024;

/** A header block whose CONTINUATION frames are still to come. No other frame may come between. */
export class HeaderBlock {
  /** The stream it belongs to; 0 while there is none. */
  streamId = 0;
  /** Flags of its HEADERS frame, and the stream that this one is to depend on. */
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

  /** The whole block; it is forgotten here. */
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

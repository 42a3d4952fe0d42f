/**
 * The body of a request that brings a snapshot (frozen: on the wire).
 *
 *   | size: 8, big-endian | Message: `size` bytes, at most 64 MiB | the database, to the end |
 */

import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { PEER_SNAPSHOT_HEAD_SIZE_MAX } from "../limits.ts";
import type { WireWriter } from "../../../base/varint.ts";
import type { Message } from "../../raft/mod.ts";
import { SizedFrameReader } from "./frame.ts";
import { decodeSnapshotMessage } from "./message.ts";
import { writeFramedMessage } from "./message_stream.ts";

/** Writes the start of a snapshot request's body: the length-prefixed `message`, which must carry a snapshot. */
export function writeSnapshotHead(writer: WireWriter, message: Message): void {
  assert(message.snapshot !== undefined, "a database follows on a snapshot");
  writeFramedMessage(writer, message);
}

/** Splits the body of a snapshot request, as its chunks arrive, into the Raft message and the database after it. */
export class SnapshotBodyDecoder {
  readonly #head = new SizedFrameReader(PEER_SNAPSHOT_HEAD_SIZE_MAX);
  /** The decoded SNAPSHOT message. If this is still undefined when the body ends, the body was truncated. */
  message: Message | undefined = undefined;

  /**
   * Reads the next bytes of the body. Returns the part that belongs to the database, as a view of `chunk`; it is empty
   * until the message is complete. Throws CodecError.
   */
  push(chunk: Uint8Array): Uint8Array {
    if (this.message !== undefined) return chunk;
    const end = this.#head.read(chunk, 0);
    const { frame } = this.#head;
    if (frame === undefined) return EMPTY_BYTES;
    this.message = decodeSnapshotMessage(frame);
    return chunk.subarray(end);
  }
}

/**
 * The stream for all messages except appends. It carries appends too while their own stream is closed (frozen).
 *
 *   | size: 8, big-endian | Message: `size` bytes | size | Message | ...
 *
 * A HEARTBEAT from and to member 0 keeps the connection alive and means nothing else. A snapshot never comes this way.
 */

import { PEER_MESSAGE_SIZE_MAX } from "../limits.ts";
import type { WireWriter } from "../../../base/varint.ts";
import { type Message, MessageType, newMessage, NO_MEMBER } from "../../raft/mod.ts";
import { INTEGER_SIZE, putInteger, SizedFrameReader } from "./frame.ts";
import { decodeMessage, isLinkHeartbeat, writeMessage } from "./message.ts";

const LINK_HEARTBEAT: Message = newMessage(MessageType.HEARTBEAT, NO_MEMBER);

/** Writes one message, prefixed with its size. */
export function writeFramedMessage(writer: WireWriter, message: Message): void {
  writer.reserve(INTEGER_SIZE);
  const start = writer.position;
  writer.position += INTEGER_SIZE;
  writeMessage(writer, message);
  putInteger(writer.bytes, start, writer.position - start - INTEGER_SIZE);
}

/** Writes a link heartbeat, which keeps an idle stream alive. */
export function writeLinkHeartbeat(writer: WireWriter): void {
  writeFramedMessage(writer, LINK_HEARTBEAT);
}

/** Decodes a message stream from chunks of any size. */
export class MessageStreamDecoder {
  readonly #receive: (message: Message) => void;
  readonly #frames = new SizedFrameReader(PEER_MESSAGE_SIZE_MAX);

  /** Creates a decoder whose `push` calls `receive` for each decoded message, except for link heartbeats. */
  constructor(receive: (message: Message) => void) {
    this.#receive = receive;
  }

  /** Whether the last message is complete. If the stream ends elsewhere, part of a message is lost. */
  get isAtBoundary(): boolean {
    return this.#frames.isEmpty;
  }

  /**
   * Decodes the next chunk of the stream and passes each completed message to `receive`. Keeps no view of `chunk`.
   * Throws CodecError at a malformed message, after delivering those before it.
   */
  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      at = this.#frames.read(chunk, at);
      const { frame } = this.#frames;
      if (frame === undefined) continue;
      const message = decodeMessage(frame);
      if (!isLinkHeartbeat(message)) this.#receive(message);
    }
  }
}

/**
 * The stream of appends, which etcd calls msgappv2 (frozen: on the wire).
 *
 *   | 0 |                                                      keeps the connection alive
 *   | 1 | count: 8 | { size: 8 | Entry: size } * count | commit: 8 |      an append that follows on the last one
 *   | 2 | size: 8 | Message: size |                            any append
 *
 * Integers are big-endian. Both ends remember a term and an index, which start at 0. Form 2 sets them to the message's
 * term and the index of its last entry (the message's own index, if it has no entries). Form 1 adds its count to the
 * index. Form 1 stands for an APPEND from the peer to this member, with the remembered index, and with the remembered
 * term as both its term and its log term.
 */

import { assert } from "../../../base/assert.ts";
import { CLAMP_MAX, type WireReader, type WireWriter } from "../../../base/varint.ts";
import { PEER_MESSAGE_SIZE_MAX } from "../limits.ts";
import { type Entry, type Message, MessageType, newMessage } from "../../raft/mod.ts";
import { CodecError } from "./error.ts";
import { FrameBuffer, INTEGER_SIZE, IntegerReader, SizedFrameReader, writeInteger } from "./frame.ts";
import { checkMessage, decoded, decodeMessage, encodedEntrySize, putEntry, readEntry } from "./message.ts";
import { writeFramedMessage } from "./message_stream.ts";

/** The first byte of each item (frozen). */
const Form = { LINK_HEARTBEAT: 0, NEXT_ENTRIES: 1, MESSAGE: 2 } as const;
/** The first byte of an item has not come yet. */
const NO_FORM = -1;

/** Term and index after the last append. Both ends keep them, so that the next append need not repeat them. */
class AppendPosition {
  term = 0;
  index = 0;

  /** Whether `message` continues the last append. Then the other end knows its position already. */
  isBefore({ term, logTerm, index }: Message): boolean {
    return index === this.index && logTerm === this.term && term === logTerm;
  }

  moveTo({ term, index, entries }: Message): void {
    this.term = term;
    this.index = entries.length === 0 ? index : entries[entries.length - 1].index;
  }
}

/** Writes appends for one connection. A new connection needs a new encoder. */
export class AppendStreamEncoder {
  readonly #position = new AppendPosition();

  /** Adds an APPEND to `writer`. Send the bytes of every call, in order: the other end derives positions from them. */
  write(writer: WireWriter, message: Message): void {
    assert(message.type === MessageType.APPEND, "only appends are written to a stream of appends");
    if (this.#position.isBefore(message)) writeNextEntries(writer, message);
    else {
      writeForm(writer, Form.MESSAGE);
      writeFramedMessage(writer, message);
    }
    this.#position.moveTo(message);
  }

  /** Writes a link heartbeat, which keeps an idle stream alive. */
  writeLinkHeartbeat(writer: WireWriter): void {
    writeForm(writer, Form.LINK_HEARTBEAT);
  }
}

function writeForm(writer: WireWriter, form: number): void {
  writer.reserve(1);
  writer.bytes[writer.position++] = form;
}

function writeNextEntries(writer: WireWriter, { entries, commit }: Message): void {
  writeForm(writer, Form.NEXT_ENTRIES);
  writeInteger(writer, entries.length);
  for (let i = 0; i < entries.length; i++) {
    const size = encodedEntrySize(entries[i]);
    writer.reserve(INTEGER_SIZE + size);
    writeInteger(writer, size);
    writer.position = putEntry(writer.bytes, writer.position, entries[i]);
  }
  writeInteger(writer, commit);
}

/** Reads what an `AppendStreamEncoder` wrote, in chunks of any size. */
export class AppendStreamDecoder {
  readonly #local: bigint;
  readonly #remote: bigint;
  readonly #receive: (message: Message) => void;
  readonly #position = new AppendPosition();
  readonly #messages = new SizedFrameReader(PEER_MESSAGE_SIZE_MAX);
  readonly #nextEntries = new NextEntriesReader();
  #form: number = NO_FORM;

  /**
   * `local` is this member, `remote` the peer at the other end. `receive` is called from inside of `push`, once for
   * each message; link heartbeats are left out.
   */
  constructor(local: bigint, remote: bigint, receive: (message: Message) => void) {
    this.#local = local;
    this.#remote = remote;
    this.#receive = receive;
  }

  /** Whether the last message is complete. If the stream ends elsewhere, part of a message is lost. */
  get isAtBoundary(): boolean {
    return this.#form === NO_FORM;
  }

  /** Reads the next bytes, and keeps none of them. Throws CodecError; messages before the fault have been received. */
  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      if (this.#form === NO_FORM) this.#begin(chunk[at++]);
      else if (this.#form === Form.NEXT_ENTRIES) at = this.#readNextEntries(chunk, at);
      else at = this.#readMessage(chunk, at);
    }
  }

  #begin(form: number): void {
    if (form === Form.LINK_HEARTBEAT) return;
    if (form !== Form.NEXT_ENTRIES && form !== Form.MESSAGE) {
      throw new CodecError(`failed to parse type ${form} in msgappv2 stream`);
    }
    this.#form = form;
  }

  #readMessage(chunk: Uint8Array, at: number): number {
    const end = this.#messages.read(chunk, at);
    const { frame } = this.#messages;
    if (frame !== undefined) this.#finish(decodeMessage(frame));
    return end;
  }

  #readNextEntries(chunk: Uint8Array, at: number): number {
    const end = this.#nextEntries.read(chunk, at);
    const { frame } = this.#nextEntries;
    if (frame !== undefined) this.#finish(this.#nextAppend(decoded(frame, readEntries), this.#nextEntries.commit));
    return end;
  }

  #nextAppend(entries: readonly Entry[], commit: number): Message {
    const { term, index } = this.#position;
    const message = newMessage(MessageType.APPEND, this.#local);
    message.from = this.#remote;
    message.term = term;
    message.logTerm = term;
    message.index = index;
    message.commit = commit;
    message.entries = entries;
    checkMessage(message);
    return message;
  }

  #finish(message: Message): void {
    if (message.type !== MessageType.APPEND) {
      throw new CodecError(`a message of type ${message.type} among the appends`);
    }
    this.#position.moveTo(message);
    this.#form = NO_FORM;
    this.#receive(message);
  }
}

/**
 * Buffers a NEXT_ENTRIES item (form 1), whose size follows only from its parts. It first measures a chunk and then
 * copies it in one piece, because copying entry by entry costs more than the bytes themselves.
 */
class NextEntriesReader {
  readonly #integer = new IntegerReader();
  readonly #buffer = new FrameBuffer();
  /** The number of integers still to be read (entry sizes, then the commit index); -1 until the count is read. */
  #integersLeft = -1;
  /** The number of bytes of the current entry that are still to be read. */
  #entryLeft = 0;
  /** The size of the item without its first byte, as far as it is known yet. */
  #size = 0;
  /**
   * The complete item: `| count: 8 | { size: 8 | Entry } * count | commit: 8 |`. The caller may keep the buffer, but
   * the next `read` clears this field.
   */
  frame: Uint8Array | undefined = undefined;
  /** The commit index in `frame`. */
  commit = 0;

  /**
   * Reads `chunk` from `at` on, up to the end of the current NEXT_ENTRIES item, and sets `frame` if the item is
   * complete. Returns the offset after what it read. Throws CodecError.
   */
  read(chunk: Uint8Array, at: number): number {
    this.frame = undefined;
    const end = this.#measure(chunk, at);
    if (this.#integersLeft !== 0) this.#buffer.add(chunk, at, end, PEER_MESSAGE_SIZE_MAX);
    else {
      this.frame = this.#buffer.take(chunk, at, end);
      this.#integersLeft = -1;
    }
    return end;
  }

  #measure(chunk: Uint8Array, start: number): number {
    let at = start;
    while (at < chunk.length) {
      if (this.#entryLeft > 0) {
        const size = Math.min(this.#entryLeft, chunk.length - at);
        this.#entryLeft -= size;
        at += size;
        continue;
      }
      const integer = this.#integer.push(chunk[at++]);
      if (integer !== -1) this.#onInteger(integer);
      if (this.#integersLeft === 0) return at;
    }
    return at;
  }

  #onInteger(integer: number): void {
    if (this.#integersLeft === -1) {
      this.#integersLeft = integer + 1;
      this.#size = INTEGER_SIZE * (integer + 2);
      this.#checkSize();
      return;
    }
    this.#integersLeft--;
    if (this.#integersLeft === 0) {
      if (integer >= CLAMP_MAX) throw new CodecError("impossible commit index");
      this.commit = integer;
      return;
    }
    this.#entryLeft = integer;
    this.#size += integer;
    this.#checkSize();
  }

  #checkSize(): void {
    if (this.#size > PEER_MESSAGE_SIZE_MAX) {
      throw new CodecError(`an append of ${this.#size} bytes or more is too large: at most ${PEER_MESSAGE_SIZE_MAX}`);
    }
  }
}

/**
 * Decodes the Raft entries of a NEXT_ENTRIES item. It reads only the lower half of each 8-byte size, since
 * NextEntriesReader has checked that the upper half is zero.
 */
function readEntries(reader: WireReader): Entry[] {
  const { bytes } = reader;
  const entries: Entry[] = [];
  const last = bytes.length - INTEGER_SIZE;
  for (let at = INTEGER_SIZE; at < last; at = reader.position) {
    const size = (bytes[at + 4] << 24) | (bytes[at + 5] << 16) | (bytes[at + 6] << 8) | bytes[at + 7];
    reader.position = at + INTEGER_SIZE;
    entries.push(readEntry(reader, size));
  }
  return entries;
}

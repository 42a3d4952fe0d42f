/**
 * A message of Observe with large changes, converted piece by piece while the client reads, so that a paused client
 * holds one piece.
 *
 * The message is read twice, because the text before a key or value depends on later bytes. The JSON name (`value` or
 * `valueBase64`) depends on whether all bytes are UTF-8, and the entry's revision decides whether a new event begins.
 */

import { fromBinary } from "@bufbuild/protobuf";
import { base64, EMPTY_BYTES, utf8, utf8Text } from "../../../base/bytes.ts";
import { ObserveResponseField } from "../../../gen/fields/keelson.v1.ts";
import { EventSchema, type KeyValue, KeyValueSchema } from "../../../gen/mvccpb/kv_pb.ts";
import type { LocalMessage } from "../../../transport/rpc/call/mod.ts";
import { BodyWindow, FIELD_HEAD_SIZE_MAX } from "../json/mod.ts";
import { sizeOf, whenReadable } from "../../call/mod.ts";
import type { Piece } from "../../exchange/mod.ts";
import { numbersJson } from "./entries.ts";
import { deletionJson, Revisions } from "./events.ts";

/**
 * The bytes converted in one step. It is a multiple of three, so that base64 needs no padding between pieces. An event
 * below this size is converted whole.
 */
const PIECE_SIZE = 12 * 1024;

type Pieces<Result = void> = Generator<Piece, Result>;

/** The facts that the first pass collects about an event that is larger than a piece. */
interface LargeEvent {
  readonly isDelete: boolean;
  /** The event's KeyValue, without its key and value. */
  readonly entry: KeyValue;
  readonly texts: Partial<Record<"key" | "value", { start: number; size: number; isUtf8: boolean }>>;
}

export function* responsePieces(message: LocalMessage): Pieces {
  const largeEvents: LargeEvent[] = [];
  let cursor = new Cursor(message);
  for (let size; (size = yield* nextEvent(cursor)) > 0;) {
    if (size > PIECE_SIZE) largeEvents.push(yield* survey(cursor, cursor.position + size));
    else yield* cursor.take(size);
  }
  if (!(message instanceof Uint8Array)) message.rewind!();

  cursor = new Cursor(message);
  const revisions = new Revisions(
    utf8Text(yield* cursor.take(yield* nextField(cursor, ObserveResponseField.position))),
  );
  let text = "";
  for (let size; (size = yield* nextEvent(cursor)) > 0;) {
    const event = size > PIECE_SIZE ? largeEvents.shift() : undefined;
    text += event
      ? revisions.before(event.entry.modRevision)
      : revisions.change(fromBinary(EventSchema, yield* cursor.take(size)));
    if (event === undefined && text.length < PIECE_SIZE) continue;
    yield utf8(text);
    text = "";
    if (event !== undefined) yield* largeEntry(cursor, cursor.position + size, event);
  }
  yield utf8(text + revisions.end());
}

function nextEvent(cursor: Cursor): Pieces<number> {
  return nextField(cursor, ObserveResponseField.events);
}

/**
 * Advances to the contents of the next field numbered `wanted`, and returns their size, or 0 at the end of the message.
 * It only moves forward, which suffices because the response's `position` field precedes its events.
 */
function* nextField(cursor: Cursor, wanted: number): Pieces<number> {
  while (cursor.position < cursor.size) {
    const { field, size } = yield* cursor.field();
    if (field === wanted) return size;
    yield* cursor.take(size);
  }
  return 0;
}

/** Scans a large event in the first pass. An event has a type field only if it is a delete, and then one KeyValue. */
function* survey(cursor: Cursor, end: number): Pieces<LargeEvent> {
  const isDelete = (yield* cursor.field()).field === EventSchema.field.type.number;
  if (isDelete) yield* cursor.field();
  const numbers: number[] = [];
  const texts: LargeEvent["texts"] = {};
  while (cursor.position < end) {
    const { field, size, head } = yield* cursor.field();
    const name = field === KeyValueSchema.field.key.number ? "key" : "value";
    if (size === 0) numbers.push(...head);
    else texts[name] = { start: cursor.position, size, isUtf8: yield* isText(cursor, size) };
  }
  return { isDelete, entry: fromBinary(KeyValueSchema, Uint8Array.from(numbers)), texts };
}

function* isText(cursor: Cursor, size: number): Pieces<boolean> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let isValid = true;
  for (let left = size; left > 0; left -= PIECE_SIZE) {
    const bytes = yield* cursor.take(Math.min(left, PIECE_SIZE));
    try {
      if (isValid) decoder.decode(bytes, { stream: left > PIECE_SIZE });
    } catch {
      isValid = false;
    }
  }
  return isValid;
}

function* largeEntry(cursor: Cursor, end: number, { isDelete, entry, texts }: LargeEvent): Pieces {
  for (const [name, { start, size, isUtf8 }] of Object.entries(texts)) {
    yield* cursor.take(start - cursor.position);
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    yield utf8(`${name === "key" ? "{" : '",'}"${name}${isUtf8 ? "" : "Base64"}":"`);
    for (let left = size; left > 0; left -= PIECE_SIZE) {
      const bytes = yield* cursor.take(Math.min(left, PIECE_SIZE));
      yield utf8(isUtf8 ? JSON.stringify(decoder.decode(bytes, { stream: true })).slice(1, -1) : base64(bytes));
    }
  }
  yield* cursor.take(end - cursor.position);
  yield utf8(`",${isDelete ? deletionJson(entry) : (texts.value ? "" : '"value":"",') + numbersJson(entry)}}`);
}

/** Reads a message from its first byte. It yields after each piece, so that other clients get their turns. */
class Cursor {
  readonly size: number;
  position = 0;
  readonly #window: BodyWindow;

  constructor(message: LocalMessage) {
    this.#window = new BodyWindow(message, PIECE_SIZE);
    this.size = sizeOf(message);
  }

  /**
   * Reads a tag and the varint after it. `size` is the length of the contents that follow, or 0 for a numeric field.
   */
  *field(): Pieces<{ field: number; size: number; head: Uint8Array }> {
    const window = this.#window;
    while (!window.fill(Math.min(FIELD_HEAD_SIZE_MAX, this.size - this.position))) yield whenReadable(window.body);
    const { tag, headSize, fieldSize } = window.nextField();
    return { field: tag >>> 3, size: fieldSize - headSize, head: yield* this.take(headSize) };
  }

  /** Reads `size` bytes, at most PIECE_SIZE. They are valid until the next read. */
  *take(size: number): Pieces<Uint8Array> {
    const window = this.#window;
    while (!window.fill(size)) yield whenReadable(window.body);
    if (this.position % PIECE_SIZE + size >= PIECE_SIZE) yield EMPTY_BYTES;
    this.position += size;
    return window.buffer.subarray(window.start, window.start += size);
  }
}

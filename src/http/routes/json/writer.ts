/**
 * Converts protobuf bytes to JSON without creating message objects. It omits zero values and whitespace, and writes
 * 64-bit integers as strings, bytes in base64 and enums by name. With proto field names the result matches etcd's
 * gateway. With JSON field names it is protobuf's canonical JSON, which Connect uses.
 *
 * A large message is converted in pieces, so that it is never whole in memory and does not block the event loop.
 */

import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { utf8Text } from "../../../base/bytes.ts";
import { htmlEscaped } from "../../../base/text/go_syntax.ts";
import { WIRE_BYTES, WireError, WireReader } from "../../../base/varint.ts";
import type { MessageBody } from "../../../transport/rpc/call/mod.ts";
import { sizeOf, UNARY_PIECE_SIZE, whenReadable } from "../../call/mod.ts";
import type { Piece } from "../../exchange/mod.ts";
import { JsonOutput } from "./output.ts";

/** Selects JSON field names, proto field names, or proto field names with `htmlEscaped` strings. */
export type JsonStyle = "json" | "proto" | "proto_escaped";

/** All conversions share this buffer, so each must take its bytes out before it yields. */
const output = new JsonOutput();

/** Converts a whole message in one step. */
export function messageToJson(descriptor: DescMessage, message: Uint8Array, style: JsonStyle): Uint8Array {
  try {
    writeObject(planOf(descriptor, style), new WireReader(message), 0, message.length);
    return output.take();
  } finally {
    // After a failure, the partial output must not leak into another client's response.
    output.size = 0;
  }
}

/**
 * Converts a large message in pieces of about `pieceSize`. The fields of the message, and of large nested messages, are
 * printed in wire order, which for our encoders is the order of their definition. The caller must close `body`.
 */
export function* jsonPieces(
  descriptor: DescMessage,
  body: MessageBody | Uint8Array,
  style: JsonStyle,
  pieceSize: number = UNARY_PIECE_SIZE,
): Generator<Piece> {
  try {
    yield* objectPieces(planOf(descriptor, style), new BodyWindow(body, pieceSize), sizeOf(body));
    yield output.take();
  } finally {
    output.size = 0;
  }
}

/** Prints the message in the next `size` bytes. A remainder that is shorter than a piece stays in `output`. */
function* objectPieces(plan: MessagePlan, window: BodyWindow, size: number): Generator<Piece> {
  output.ascii("{");
  let last: FieldPlan | undefined;
  for (let left = size; left > 0;) {
    while (!window.fill(Math.min(left, FIELD_HEAD_SIZE_MAX))) yield whileEmpty(window);
    const { tag, headSize, fieldSize } = window.nextField();
    const field = plan.get(tag >>> 3);
    left -= fieldSize;
    if (field?.message !== undefined && fieldSize > window.pieceSize) {
      // A large nested message is converted in pieces too, since a Txn response may hold a Range of all keys.
      window.start += headSize;
      writeOpening(field, last);
      yield* objectPieces(planOf(field.message, field.style), window, fieldSize - headSize);
      last = field;
    } else if (field?.kind === ScalarType.BYTES && fieldSize > window.pieceSize) {
      window.start += headSize;
      writeOpening(field, last);
      yield* base64Pieces(window, fieldSize - headSize);
      last = field;
    } else {
      while (!window.fill(fieldSize)) yield whileEmpty(window);
      const reader = window.take(fieldSize);
      if (field !== undefined) last = writeField(field, tag, reader, last);
    }
    if (output.size >= window.pieceSize) yield output.take();
  }
  writeClosing(last);
}

/** Prints the next `size` bytes in base64. Each part but the last is a multiple of three bytes, to avoid padding. */
function* base64Pieces(window: BodyWindow, size: number): Generator<Piece> {
  output.ascii('"');
  for (let left = size; left > 0;) {
    const partSize = Math.min(left, 3 * Math.floor(window.pieceSize / 4));
    while (!window.fill(partSize)) yield whileEmpty(window);
    output.base64(window.buffer, window.start, window.start += partSize);
    left -= partSize;
    if (output.size >= window.pieceSize) yield output.take();
  }
  output.ascii('"');
}

/** Returns the piece to yield while no input is available: the pending output, or else a promise of more input. */
function whileEmpty({ body }: BodyWindow): Piece {
  return output.size > 0 ? output.take() : whenReadable(body);
}

interface FieldPlan {
  /** The quoted field name, followed by a colon. */
  readonly key: string;
  /** Position in the definition, which is the order of printing. */
  readonly index: number;
  readonly isList: boolean;
  readonly isPackable: boolean;
  /** Whether the JSON omits this field when it is zero, because protobuf cannot tell zero from an absent field. */
  readonly omitsZero: boolean;
  readonly zero: string;
  readonly kind: ScalarType | "enum" | "message";
  readonly enumNames: ReadonlyMap<number, string> | undefined;
  /** The type of a message field. Its plan is looked up on use, because message definitions can be recursive. */
  readonly message: DescMessage | undefined;
  readonly style: JsonStyle;
}

type MessagePlan = ReadonlyMap<number, FieldPlan>;

const plans: Record<JsonStyle, WeakMap<DescMessage, MessagePlan>> = {
  proto: new WeakMap(),
  proto_escaped: new WeakMap(),
  json: new WeakMap(),
};

function planOf(descriptor: DescMessage, style: JsonStyle): MessagePlan {
  let plan = plans[style].get(descriptor);
  if (plan === undefined) {
    plan = new Map(descriptor.fields.map((field, index) => [field.number, fieldPlan(field, index, style)]));
    plans[style].set(descriptor, plan);
  }
  return plan;
}

function fieldPlan(field: DescField, index: number, style: JsonStyle): FieldPlan {
  const isList = field.fieldKind === "list";
  const kind = field.message !== undefined ? "message" : field.enum !== undefined ? "enum" : field.scalar!;
  const enumNames = field.enum === undefined
    ? undefined
    : new Map(field.enum.values.map(({ number, name }) => [number, `"${name}"`]));
  return {
    key: `${JSON.stringify(style === "json" ? field.jsonName : field.name)}:`,
    index,
    isList,
    isPackable: kind !== "message" && kind !== ScalarType.STRING && kind !== ScalarType.BYTES,
    omitsZero: field.oneof === undefined && kind !== "message" && !isList,
    zero: kind === "enum" ? enumNames!.get(0) ?? "0" : ZEROS.get(kind) ?? "0",
    kind,
    enumNames,
    message: field.message,
    style,
  };
}

const ZEROS: ReadonlyMap<ScalarType | "enum" | "message", string> = new Map([
  [ScalarType.BOOL, "false"],
  [ScalarType.STRING, '""'],
  [ScalarType.BYTES, '""'],
  [ScalarType.INT64, '"0"'],
  [ScalarType.UINT64, '"0"'],
]);

/** Prints one message. Its fields may be encoded in any order, and are printed in the order of their definition. */
function writeObject(plan: MessagePlan, reader: WireReader, start: number, end: number): void {
  const outerEnd = reader.end;
  reader.position = start;
  reader.end = end;
  output.ascii("{");
  const openSize = output.size;
  let last: FieldPlan | undefined;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const field = plan.get(tag >>> 3);
    if (field === undefined) reader.skip(tag);
    else if (last === undefined || field.index >= last.index) last = writeField(field, tag, reader, last);
    else {
      output.size = openSize;
      reader.position = start;
      last = writeSortedFields(plan, reader);
      break;
    }
  }
  reader.position = end;
  reader.end = outerEnd;
  writeClosing(last);
}

/** Prints out-of-order fields, keeping the last value of each singular field. Returns the last field printed. */
function writeSortedFields(plan: MessagePlan, reader: WireReader): FieldPlan | undefined {
  const places: { field: FieldPlan; tag: number; position: number }[][] = [];
  for (let tag = reader.nextTag(); tag !== 0; reader.skip(tag), tag = reader.nextTag()) {
    const field = plan.get(tag >>> 3);
    if (field === undefined) continue;
    if (!field.isList) places[field.index] = [];
    (places[field.index] ??= []).push({ field, tag, position: reader.position });
  }
  let last: FieldPlan | undefined;
  for (const { field, tag, position } of places.flat()) {
    reader.position = position;
    last = writeField(field, tag, reader, last);
  }
  return last;
}

/** Prints one value, or a packed list. `last` is the last field printed so far, and the result replaces it. */
function writeField(
  field: FieldPlan,
  tag: number,
  reader: WireReader,
  last: FieldPlan | undefined,
): FieldPlan | undefined {
  if (field.isList && field.isPackable && (tag & 7) === WIRE_BYTES) {
    for (const end = reader.length() + reader.position; reader.position < end; last = field) {
      writeOpening(field, last);
      writeValue(field, reader);
    }
    return last;
  }
  const fieldStart = output.size;
  writeOpening(field, last);
  const valueStart = output.size;
  writeValue(field, reader);
  if (!field.omitsZero || !output.isSince(valueStart, field.zero)) return field;
  output.size = fieldStart;
  return last;
}

function writeOpening(field: FieldPlan, last: FieldPlan | undefined): void {
  if (field === last && field.isList) return output.ascii(",");
  if (last !== undefined) output.ascii(last.isList ? "]," : ",");
  output.ascii(field.key);
  if (field.isList) output.ascii("[");
}

function writeClosing(last: FieldPlan | undefined): void {
  output.ascii(last?.isList ? "]}" : "}");
}

function writeValue(field: FieldPlan, reader: WireReader): void {
  const { kind } = field;
  if (!field.isPackable) {
    const end = reader.length() + reader.position;
    const start = reader.position;
    reader.position = end;
    if (field.message !== undefined) return writeObject(planOf(field.message, field.style), reader, start, end);
    if (kind === ScalarType.BYTES) {
      output.ascii('"');
      output.base64(reader.bytes, start, end);
      return output.ascii('"');
    }
    const json = JSON.stringify(utf8Text(reader.bytes.subarray(start, end)));
    return output.utf8(field.style === "proto_escaped" ? htmlEscaped(json) : json);
  }
  if (kind === ScalarType.INT64 || kind === ScalarType.UINT64) {
    const start = reader.position;
    if (reader.int64() >= 0 || kind === ScalarType.UINT64) {
      return output.quotedVarint(reader.bytes, start, reader.position);
    }
    reader.position = start;
  }
  output.ascii(numberText(field, reader));
}

function numberText(field: FieldPlan, reader: WireReader): string {
  switch (field.kind) {
    case "enum": {
      const number = reader.int32();
      return field.enumNames!.get(number) ?? String(number);
    }
    case ScalarType.BOOL:
      return reader.bool() ? "true" : "false";
    case ScalarType.FLOAT:
    case ScalarType.DOUBLE: {
      const value = field.kind === ScalarType.FLOAT ? reader.float() : reader.double();
      return Number.isFinite(value) ? String(value) : `"${value}"`;
    }
    case ScalarType.INT32:
      return String(reader.int32());
    case ScalarType.UINT32:
      return String(reader.uint32());
    case ScalarType.INT64:
      return `"${reader.exactInt64()}"`;
    default:
      throw new Error(`${field.key} a number of this kind is in no message of ours`);
  }
}

/** The maximum size of a tag plus the varint that follows it. */
export const FIELD_HEAD_SIZE_MAX = 5 + 10;

/** Buffers the part of a body that has been read but not converted. It grows to hold the largest string. */
export class BodyWindow {
  /** Undefined if the whole message was given as bytes. */
  readonly body: MessageBody | undefined;
  readonly pieceSize: number;
  /** Where the next field starts. */
  start = 0;
  #bytes: Uint8Array;
  readonly #reader: WireReader;
  #end: number;
  #left: number;

  constructor(body: MessageBody | Uint8Array, pieceSize: number) {
    this.pieceSize = pieceSize;
    const isWhole = body instanceof Uint8Array;
    this.body = isWhole ? undefined : body;
    this.#bytes = isWhole ? body : new Uint8Array(pieceSize);
    this.#reader = new WireReader(this.#bytes);
    this.#end = isWhole ? body.length : 0;
    this.#left = isWhole ? 0 : body.size;
  }

  get buffer(): Uint8Array {
    return this.#bytes;
  }

  /** Returns the tag and sizes of the next field without consuming it. `fill` must have buffered the field's head. */
  nextField(): { tag: number; headSize: number; fieldSize: number } {
    const reader = this.#reader;
    reader.reset(this.#bytes, this.start, this.#end);
    const tag = reader.nextTag();
    let length = 0;
    if ((tag & 7) === WIRE_BYTES) length = reader.uint64();
    else reader.skip(tag);
    const headSize = reader.position - this.start;
    return { tag, headSize, fieldSize: headSize + length };
  }

  /** Consumes the next field, which must be buffered, and returns a reader that is positioned after its tag. */
  take(size: number): WireReader {
    this.#reader.reset(this.#bytes, this.start, this.start += size);
    this.#reader.nextTag();
    return this.#reader;
  }

  /** Reads until at least `size` bytes are buffered. Returns false if the body cannot supply them yet. */
  fill(size: number): boolean {
    if (this.#end - this.start + this.#left < size) throw new WireError("unexpected end of message");
    if (this.start + size > this.#bytes.length) {
      const target = size > this.#bytes.length ? new Uint8Array(2 * size) : this.#bytes;
      target.set(this.#bytes.subarray(this.start, this.#end));
      this.#bytes = target;
      this.#end -= this.start;
      this.start = 0;
    }
    while (this.#end - this.start < size) {
      const read = this.body!.read(this.#bytes.subarray(this.#end, this.#end + this.#left));
      if (read === 0) return false;
      this.#end += read;
      this.#left -= read;
    }
    return true;
  }
}

/**
 * Protobuf bytes to JSON without message objects between: zero values left out, 64-bit integers as strings, bytes in base64,
 * enums by name, no blanks. With proto names it is what etcd's gateway prints, with JSON names the canonical form of
 * protobuf, which is Connect's.
 *
 * A large message is converted piece by piece, so that neither its bytes nor its text are ever whole in memory, nor its
 * conversion one long turn.
 */

import { Buffer } from "node:buffer";
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { WIRE_BYTES, WireError, WireReader } from "../../../base/varint.ts";
import type { MessageBody } from "../../../transport/rpc/call/mod.ts";
import { sizeOf, UNARY_PIECE_SIZE, whenReadable } from "../../call/mod.ts";
import type { Piece } from "../../exchange/mod.ts";
import { JsonOutput } from "./output.ts";

/** Fields by their JSON names, by their proto names, or the latter with strings that are `htmlEscaped`. */
export type JsonStyle = "json" | "proto" | "proto_escaped";

/** All conversions share it, so each one takes its bytes out before it yields. */
const output = new JsonOutput();

/** JSON of a whole message. */
export function messageToJson(descriptor: DescMessage, message: Uint8Array, style: JsonStyle): Uint8Array {
  try {
    writeObject(planOf(descriptor, style), new Source(message), 0, message.length);
    return output.take();
  } finally {
    // After a failure the next conversion, another client's, must not begin with a part of this one.
    output.size = 0;
  }
}

/**
 * JSON of a large message, in pieces of about `pieceSize`. The fields of the message itself, and of large ones inside, are
 * printed as they come, and ours write them in the order of their definition. Closing the body is the caller's.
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

/** Escapes what Go's encoder escapes, so that JSON can stand in a page. etcd's gateway does that in streams only. */
export function htmlEscaped(json: string): string {
  return json.replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Prints the message in the next `size` bytes. Its end, which is too short for a piece, stays in the output. */
function* objectPieces(plan: MessagePlan, window: BodyWindow, size: number): Generator<Piece> {
  output.ascii("{");
  let last: FieldPlan | undefined;
  for (let left = size; left > 0;) {
    while (!window.fill(Math.min(left, FIELD_HEAD_SIZE_MAX))) yield whileEmpty(window);
    const { tag, headSize, fieldSize } = window.nextField();
    const field = plan.get(tag >>> 3);
    left -= fieldSize;
    if (field?.message !== undefined && fieldSize > window.pieceSize) {
      // A transaction's response may hold a range of all keys.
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
      const source = window.take(fieldSize);
      if (field !== undefined) last = writeField(field, tag, source, last);
    }
    if (output.size >= window.pieceSize) yield output.take();
  }
  writeClosing(last);
}

/** Prints the next `size` bytes as a string. All parts but the last are multiples of three bytes, which need no padding. */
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

/** What to yield while the body has no more. */
function whileEmpty({ body }: BodyWindow): Piece {
  return output.size > 0 ? output.take() : whenReadable(body);
}

interface FieldPlan {
  /** `"name":` */
  readonly key: string;
  /** Position in the definition, which is the order of printing. */
  readonly index: number;
  readonly isList: boolean;
  readonly isPackable: boolean;
  /** Whether zero is left out, because the encoding cannot tell it from an absent field. */
  readonly omitsZero: boolean;
  readonly zero: string;
  readonly kind: ScalarType | "enum" | "message";
  readonly enumNames: ReadonlyMap<number, string> | undefined;
  /** The plan of a field that is a message. Made when needed, because definitions are recursive. */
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

/** Bytes with a reader over a part of them, and Buffer's conversions. */
class Source {
  readonly reader: WireReader;
  readonly buffer: Buffer;

  constructor(bytes: Uint8Array) {
    this.reader = new WireReader(bytes, 0, 0);
    this.buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}

/** Prints one object. Its fields may come in any order and are printed in that of the definition. */
function writeObject(plan: MessagePlan, source: Source, start: number, end: number): void {
  const { reader } = source;
  const outerEnd = reader.end;
  reader.position = start;
  reader.end = end;
  output.ascii("{");
  const openSize = output.size;
  let last: FieldPlan | undefined;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const field = plan.get(tag >>> 3);
    if (field === undefined) reader.skip(tag);
    else if (last === undefined || field.index >= last.index) last = writeField(field, tag, source, last);
    else {
      output.size = openSize;
      reader.position = start;
      last = writeSortedFields(plan, source);
      break;
    }
  }
  reader.position = end;
  reader.end = outerEnd;
  writeClosing(last);
}

/** For fields out of order, or repeated where only the last counts. Returns the last one printed. */
function writeSortedFields(plan: MessagePlan, source: Source): FieldPlan | undefined {
  const { reader } = source;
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
    last = writeField(field, tag, source, last);
  }
  return last;
}

/** Prints one value behind one of `last`, or all that are packed together. Returns the field that is now the last. */
function writeField(field: FieldPlan, tag: number, source: Source, last: FieldPlan | undefined): FieldPlan | undefined {
  const { reader } = source;
  if (field.isList && field.isPackable && (tag & 7) === WIRE_BYTES) {
    for (const end = reader.length() + reader.position; reader.position < end; last = field) {
      writeOpening(field, last);
      writeValue(field, source);
    }
    return last;
  }
  const fieldStart = output.size;
  writeOpening(field, last);
  const valueStart = output.size;
  writeValue(field, source);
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

function writeValue(field: FieldPlan, source: Source): void {
  const { reader, buffer } = source;
  const { kind } = field;
  if (!field.isPackable) {
    const end = reader.length() + reader.position, start = reader.position;
    reader.position = end;
    if (field.message !== undefined) return writeObject(planOf(field.message, field.style), source, start, end);
    if (kind === ScalarType.BYTES) {
      output.ascii('"');
      output.base64(buffer, start, end);
      return output.ascii('"');
    }
    const json = JSON.stringify(buffer.toString("utf8", start, end));
    return output.utf8(field.style === "proto_escaped" ? htmlEscaped(json) : json);
  }
  if (kind === ScalarType.INT64 || kind === ScalarType.UINT64) {
    const start = reader.position, value = reader.uint64();
    if (value < 2 ** 31) return output.quotedInteger(value);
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
    case ScalarType.UINT64:
      return `"${reader.exactUint64()}"`;
    default:
      throw new Error(`${field.key} a number of this kind is in no message of ours`);
  }
}

/** The longest tag, and the longest length or number. */
export const FIELD_HEAD_SIZE_MAX = 5 + 10;

/** The part of a body that was read but not converted. It grows to the size of the largest string. */
export class BodyWindow {
  /** Undefined where all bytes are at hand. */
  readonly body: MessageBody | undefined;
  readonly pieceSize: number;
  /** Where the next field starts. */
  start = 0;
  #bytes: Uint8Array;
  #source: Source;
  #end: number;
  #left: number;

  constructor(body: MessageBody | Uint8Array, pieceSize: number) {
    this.pieceSize = pieceSize;
    const isWhole = body instanceof Uint8Array;
    this.body = isWhole ? undefined : body;
    this.#bytes = isWhole ? body : new Uint8Array(pieceSize);
    this.#source = new Source(this.#bytes);
    this.#end = isWhole ? body.length : 0;
    this.#left = isWhole ? 0 : body.size;
  }

  get buffer(): Buffer {
    return this.#source.buffer;
  }

  /** Looks at the head of the next field, which must be at hand. */
  nextField(): { tag: number; headSize: number; fieldSize: number } {
    const { reader } = this.#source;
    reader.reset(this.#bytes, this.start, this.#end);
    const tag = reader.nextTag();
    let length = 0;
    if ((tag & 7) === WIRE_BYTES) length = reader.uint64();
    else reader.skip(tag);
    const headSize = reader.position - this.start;
    return { tag, headSize, fieldSize: headSize + length };
  }

  /** The next field, which must be at hand, with its tag read. */
  take(size: number): Source {
    this.#source.reader.reset(this.#bytes, this.start, this.start += size);
    this.#source.reader.nextTag();
    return this.#source;
  }

  /** Reads until at least `size` bytes are at hand. False: the body has no more for now. */
  fill(size: number): boolean {
    if (this.#end - this.start + this.#left < size) throw new WireError("unexpected end of message");
    if (this.start + size > this.#bytes.length) {
      const target = size > this.#bytes.length ? new Uint8Array(2 * size) : this.#bytes;
      target.set(this.#bytes.subarray(this.start, this.#end));
      this.#bytes = target;
      this.#source = new Source(target);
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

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
import { JSON_PIECE_SIZE } from "../../base/limits.ts";
import { WIRE_BYTES, WireError, WireReader } from "../../base/varint.ts";
import type { MessageBody } from "../../io/rpc.ts";

/** Whether fields are printed by their proto names or their JSON names. */
export type JsonNames = "proto" | "json";

/** JSON of a whole message. */
export function messageToJson(descriptor: DescMessage, message: Uint8Array, names: JsonNames): string {
  return objectText(planOf(descriptor, names), new Source(message), 0, message.length);
}

/**
 * JSON of a large message, in pieces of about JSON_PIECE_SIZE. The fields of the message itself, and of large ones inside, are
 * printed as they come, and ours write them in the order of their definition. Closing the body is the caller's.
 * A promise in the place of a piece says when the body has more.
 */
export function* jsonPieces(descriptor: DescMessage, body: MessageBody, names: JsonNames): Generator<TextPiece> {
  yield yield* objectPieces(planOf(descriptor, names), new BodyWindow(body), body.size, "");
}

type TextPiece = string | Promise<void>;

/** Prints the message in the next `size` bytes behind `text`. Returns the end, which is too short for a piece. */
function* objectPieces(
  plan: MessagePlan,
  window: BodyWindow,
  size: number,
  text: string,
): Generator<TextPiece, string> {
  text += "{";
  let last: FieldPlan | undefined;
  for (let left = size; left > 0;) {
    while (!window.fill(Math.min(left, FIELD_HEAD_SIZE_MAX))) yield window.body.whenReadable!();
    const { tag, headSize, fieldSize } = window.nextField();
    const field = plan.get(tag >>> 3);
    left -= fieldSize;
    if (field?.message !== undefined && fieldSize > JSON_PIECE_SIZE) {
      // A transaction's answer may hold a range of all keys.
      window.start += headSize;
      text = yield* objectPieces(
        planOf(field.message, field.names),
        window,
        fieldSize - headSize,
        text + opening(field, last),
      );
      last = field;
    } else {
      while (!window.fill(fieldSize)) yield window.body.whenReadable!();
      const source = window.take(fieldSize);
      if (field === undefined) continue;
      const value = field.isList ? elementsText(field, tag, source) : valueText(field, source);
      if (field.omitsZero && value === field.zero) continue;
      text += opening(field, last) + value;
      last = field;
    }
    if (text.length < JSON_PIECE_SIZE) continue;
    yield text;
    text = "";
  }
  return `${text}${closing(last)}}`;
}

/** What stands before a value of `field`, after one of `last`. */
function opening(field: FieldPlan, last: FieldPlan | undefined): string {
  if (field === last && field.isList) return ",";
  return `${closing(last)}${last === undefined ? "" : ","}${field.key}${field.isList ? "[" : ""}`;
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
  readonly names: JsonNames;
}

type MessagePlan = ReadonlyMap<number, FieldPlan>;

const plans: Record<JsonNames, WeakMap<DescMessage, MessagePlan>> = { proto: new WeakMap(), json: new WeakMap() };

function planOf(descriptor: DescMessage, names: JsonNames): MessagePlan {
  let plan = plans[names].get(descriptor);
  if (plan === undefined) {
    plan = new Map(descriptor.fields.map((field, index) => [field.number, fieldPlan(field, index, names)]));
    plans[names].set(descriptor, plan);
  }
  return plan;
}

function fieldPlan(field: DescField, index: number, names: JsonNames): FieldPlan {
  const isList = field.fieldKind === "list";
  const kind = field.message !== undefined ? "message" : field.enum !== undefined ? "enum" : field.scalar!;
  const enumNames = field.enum === undefined
    ? undefined
    : new Map(field.enum.values.map(({ number, name }) => [number, `"${name}"`]));
  return {
    key: `${JSON.stringify(names === "proto" ? field.name : field.jsonName)}:`,
    index,
    isList,
    isPackable: kind !== "message" && kind !== ScalarType.STRING && kind !== ScalarType.BYTES,
    omitsZero: field.oneof === undefined && kind !== "message" && !isList,
    zero: kind === "enum" ? enumNames!.get(0) ?? "0" : ZEROS.get(kind) ?? "0",
    kind,
    enumNames,
    message: field.message,
    names,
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
function objectText(plan: MessagePlan, source: Source, start: number, end: number): string {
  const { reader } = source;
  const outerEnd = reader.end;
  reader.position = start;
  reader.end = end;
  let text = "{";
  let last: FieldPlan | undefined;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const field = plan.get(tag >>> 3);
    if (field === undefined) {
      reader.skip(tag);
      continue;
    }
    if (last !== undefined && field.index <= last.index && field !== last) {
      const sorted = sortedObjectText(plan, source, start, end);
      reader.end = outerEnd;
      return sorted;
    }
    const value = field.isList ? elementsText(field, tag, source) : valueText(field, source);
    if (field.omitsZero && value === field.zero) continue;
    text += opening(field, last) + value;
    last = field;
  }
  reader.end = outerEnd;
  return `${text}${closing(last)}}`;
}

function closing(field: FieldPlan | undefined): string {
  return field?.isList ? "]" : "";
}

/** The same for fields out of order, or repeated where only the last counts. */
function sortedObjectText(plan: MessagePlan, source: Source, start: number, end: number): string {
  const { reader } = source;
  reader.position = start;
  reader.end = end;
  const values: (string | undefined)[] = [];
  const fields: FieldPlan[] = [];
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const field = plan.get(tag >>> 3);
    if (field === undefined) {
      reader.skip(tag);
      continue;
    }
    fields[field.index] = field;
    const earlier = values[field.index];
    if (!field.isList) values[field.index] = valueText(field, source);
    else values[field.index] = `${earlier === undefined ? "" : `${earlier},`}${elementsText(field, tag, source)}`;
  }
  const printed: string[] = [];
  for (const field of fields) {
    if (field === undefined) continue;
    const value = values[field.index]!;
    if (field.omitsZero && value === field.zero) continue;
    printed.push(field.isList ? `${field.key}[${value}]` : `${field.key}${value}`);
  }
  return `{${printed.join(",")}}`;
}

/** One element of a list, or all that are packed together. */
function elementsText(field: FieldPlan, tag: number, source: Source): string {
  if (!field.isPackable || (tag & 7) !== WIRE_BYTES) return valueText(field, source);
  const { reader } = source;
  const packedEnd = reader.length() + reader.position;
  const values: string[] = [];
  while (reader.position < packedEnd) values.push(valueText(field, source));
  return values.join(",");
}

function valueText(field: FieldPlan, source: Source): string {
  const { reader } = source;
  switch (field.kind) {
    case "message": {
      const size = reader.length();
      const end = reader.position + size;
      const text = objectText(planOf(field.message!, field.names), source, reader.position, end);
      reader.position = end;
      return text;
    }
    case "enum": {
      const number = reader.int32();
      return field.enumNames!.get(number) ?? String(number);
    }
    case ScalarType.BOOL:
      return reader.bool() ? "true" : "false";
    case ScalarType.STRING:
      return JSON.stringify(sliceText(source, "utf8"));
    case ScalarType.BYTES:
      return `"${sliceText(source, "base64")}"`;
    case ScalarType.FLOAT:
    case ScalarType.DOUBLE: {
      const value = field.kind === ScalarType.FLOAT ? reader.float() : reader.double();
      return Number.isFinite(value) ? String(value) : `"${value}"`;
    }
    case ScalarType.INT32:
      return String(reader.int32());
    case ScalarType.UINT32:
      return String(reader.uint32());
    case ScalarType.INT64: {
      const start = reader.position;
      const value = reader.int64();
      if (Number.isSafeInteger(value) && Math.abs(value) < Number.MAX_SAFE_INTEGER) return `"${value}"`;
      reader.position = start;
      return `"${reader.exactInt64()}"`;
    }
    case ScalarType.UINT64: {
      const start = reader.position;
      const value = reader.uint64();
      if (value < Number.MAX_SAFE_INTEGER) return `"${value}"`;
      reader.position = start;
      return `"${reader.exactUint64()}"`;
    }
    default:
      throw new Error(`${field.key} a number of this kind is in no message of ours`);
  }
}

function sliceText(source: Source, encoding: "utf8" | "base64"): string {
  const { reader } = source;
  const size = reader.length();
  const start = reader.position;
  reader.position = start + size;
  return size === 0 ? "" : source.buffer.toString(encoding, start, start + size);
}

/** The longest tag, and the longest length or number. */
const FIELD_HEAD_SIZE_MAX = 5 + 10;

/** The part of a body that was read but not converted. It grows to the size of the largest value. */
class BodyWindow {
  readonly body: MessageBody;
  /** Where the next field starts. */
  start = 0;
  #bytes: Uint8Array = new Uint8Array(JSON_PIECE_SIZE);
  #source = new Source(this.#bytes);
  #end = 0;
  #left: number;

  constructor(body: MessageBody) {
    this.body = body;
    this.#left = body.size;
  }

  /** Looks at the head of the next field, which must be at hand. */
  nextField(): { tag: number; headSize: number; fieldSize: number } {
    const reader = new WireReader(this.#bytes, this.start, this.#end);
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
      const read = this.body.read(this.#bytes.subarray(this.#end, this.#end + this.#left));
      if (read === 0) return false;
      this.#end += read;
      this.#left -= read;
    }
    return true;
  }
}

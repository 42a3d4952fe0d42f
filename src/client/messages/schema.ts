/**
 * Encodes and decodes protobuf messages from tables of their fields. The usual generated code needs descriptors, which
 * take 25 ms to load, longer than a whole `keelson get` may take, and would make up most of the browser bundle.
 */

import { markAsHandle } from "../../base/handle.ts";
import {
  varintSize,
  WIRE_BYTES,
  WIRE_FIXED32,
  WIRE_FIXED64,
  WIRE_VARINT,
  WireReader,
  WireWriter,
  writeVarint,
} from "../../base/varint.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";

export type FieldType =
  | "int64"
  | "uint64"
  | "int32"
  | "uint32"
  | "enum"
  | "bool"
  | "double"
  | "float"
  | "string"
  | "bytes"
  | "message";

/** One field of a message. 64-bit integers are bigints, because lease and member IDs use all 64 bits. */
export interface Field<Value> {
  readonly number: number;
  readonly type: FieldType;
  readonly isRepeated: boolean;
  /** An optional or oneof field is encoded even if it is zero, and decodes to undefined if it is absent. */
  readonly isOptional: boolean;
  readonly schema?: () => Schema<unknown>;
  /** Carries the field's type for the compiler. It is never set. */
  readonly value?: Value;
}

// deno-lint-ignore no-explicit-any
type AnyField = Field<any>;
export type Fields = Readonly<Record<string, AnyField>>;

/** What `decode` returns: every field is there; a message that was not sent is undefined. */
export type MessageOf<Table extends Fields> = {
  readonly [Name in keyof Table]: Table[Name] extends Field<infer Value> ? Value : never;
};

/** What `encode` takes: any field may be left out. */
export type Init<Message> = Message extends Uint8Array | string | number | bigint | boolean | undefined ? Message
  : Message extends readonly (infer Item)[] ? readonly Init<Item>[]
  : { readonly [Name in keyof Message]?: Init<Message[Name]> };

function field<Value>(type: FieldType, number: number): Field<Value> {
  return { number, type, isRepeated: false, isOptional: false };
}

export const int64 = (number: number): Field<bigint> => field("int64", number);
export const uint64 = (number: number): Field<bigint> => field("uint64", number);
export const uint32 = (number: number): Field<number> => field("uint32", number);
export const int32 = (number: number): Field<number> => field("int32", number);
export const double = (number: number): Field<number> => field("double", number);
export const float = (number: number): Field<number> => field("float", number);
export const enumeration = (number: number): Field<number> => field("enum", number);
export const bool = (number: number): Field<boolean> => field("bool", number);
export const string = (number: number): Field<string> => field("string", number);
export const bytes = (number: number): Field<Uint8Array> => field("bytes", number);

export function message<Message>(number: number, schema: () => Schema<Message>): Field<Message | undefined> {
  return { ...field<Message | undefined>("message", number), schema };
}

export function repeated<Value>(one: Field<Value>): Field<readonly NonNullable<Value>[]> {
  return { ...one as AnyField, isRepeated: true };
}

/** Declares a scalar field that is optional or part of a oneof. */
export function optional<Value>(one: Field<Value>): Field<Value | undefined> {
  return { ...one, isOptional: true };
}

/** The message type of a schema. */
export type Of<Made> = Made extends Schema<infer Message> ? Message : never;

/** Declares a message. `table` is called on first use, because a command needs only two of a hundred messages. */
export function schema<Table extends Fields>(name: string, table: () => Table): Schema<MessageOf<Table>> {
  return new Schema(name, table);
}

type Values = Record<string, unknown>;

const NOTHING: readonly unknown[] = [];

const DEFAULTS: Readonly<Record<FieldType, unknown>> = {
  int64: 0n,
  uint64: 0n,
  int32: 0,
  uint32: 0,
  enum: 0,
  bool: false,
  double: 0,
  float: 0,
  string: "",
  bytes: EMPTY_BYTES,
  message: undefined,
};

/** What encoding and decoding need of a schema. */
interface Layout {
  readonly fields: readonly (readonly [name: string, field: AnyField])[];
  readonly byNumber: ReadonlyMap<number, readonly [name: string, field: AnyField]>;
  /** The default values of all fields. */
  readonly empty: Values;
}

function layoutOf(table: Fields): Layout {
  const fields = Object.entries(table);
  const empty: Values = {};
  for (const [name, field] of fields) {
    empty[name] = field.isRepeated ? NOTHING : field.isOptional ? undefined : DEFAULTS[field.type];
  }
  return { fields, byNumber: new Map(fields.map((entry) => [entry[1].number, entry])), empty };
}

export class Schema<Message> {
  /** The message's name without its package, such as "RangeRequest". */
  readonly name: string;
  readonly #table: () => Fields;
  #layout: Layout | undefined;

  static {
    markAsHandle(this, "Schema");
  }

  constructor(name: string, table: () => Fields) {
    this.name = name;
    this.#table = table;
  }

  #prepared(): Layout {
    return this.#layout ??= layoutOf(this.#table());
  }

  /** The fields in the order of their numbers, with the names that the .proto files and etcd's JSON use. */
  get fields(): Layout["fields"] {
    return this.#prepared().fields;
  }

  /** Decoded bytes fields are views of `source`. Throws a WireError for malformed input. */
  decode(source: Uint8Array): Message {
    const { byNumber, empty } = this.#prepared();
    const reader = new WireReader(source);
    const values: Values = { ...empty };
    for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
      const entry = byNumber.get(tag >>> 3);
      if (entry === undefined) {
        reader.skip(tag);
        continue;
      }
      const [name, field] = entry;
      let items = field.isRepeated && values[name] as unknown[];
      if (items === NOTHING) items = values[name] = [];
      if ((tag & 7) === wireTypeOf(field)) {
        if (items) items.push(read(reader, field));
        else values[name] = read(reader, field);
      } else if (items && (tag & 7) === WIRE_BYTES) {
        for (const packed = reader.message(); packed.position < packed.end;) items.push(read(packed, field));
      } else reader.skip(tag);
    }
    return values as Message;
  }

  encode(message: Init<Message>): Uint8Array<ArrayBuffer> {
    const writer = new WireWriter();
    this.#write(writer, message as Values);
    return writer.finish() as Uint8Array<ArrayBuffer>;
  }

  /**
   * Writes a message and its length prefix directly into `writer`. Allocating a buffer for each nested message would be
   * the main cost of encoding a large transaction.
   */
  writeNested(writer: WireWriter, message: Init<Message>): void {
    const start = writer.position;
    writer.varint(0);
    this.#write(writer, message as Values);
    const size = writer.position - start - 1;
    const extra = varintSize(size) - 1;
    if (extra > 0) {
      writer.reserve(extra);
      writer.bytes.copyWithin(start + 1 + extra, start + 1, writer.position);
      writer.position += extra;
    }
    writeVarint(writer.bytes, start, size);
  }

  #write(writer: WireWriter, values: Values): void {
    for (const [name, field] of this.fields) {
      const value = values[name];
      if (value === undefined) continue;
      if (field.isRepeated) { for (const item of value as unknown[]) writeField(writer, field, item); }
      else if (field.isOptional || field.type === "message" || !isZero(value)) writeField(writer, field, value);
    }
  }
}

function wireTypeOf({ type }: AnyField): number {
  if (type === "string" || type === "bytes" || type === "message") return WIRE_BYTES;
  return type === "double" ? WIRE_FIXED64 : type === "float" ? WIRE_FIXED32 : WIRE_VARINT;
}

function read(reader: WireReader, field: AnyField): unknown {
  switch (field.type) {
    case "int64":
      return reader.exactInt64();
    case "uint64":
      return reader.exactUint64();
    case "uint32":
      return reader.uint32();
    case "int32":
    case "enum":
      return reader.int32();
    case "double":
      return reader.double();
    case "float":
      return reader.float();
    case "bool":
      return reader.bool();
    case "string":
      return utf8Text(reader.view());
    case "bytes":
      return reader.view();
    case "message":
      return field.schema!().decode(reader.view());
  }
}

function isZero(value: unknown): boolean {
  return value === 0n || value === 0 || value === false || value === "" || (value as Uint8Array).length === 0;
}

function writeField(writer: WireWriter, field: AnyField, value: unknown): void {
  writer.tag(field.number, wireTypeOf(field));
  switch (field.type) {
    case "int64":
    case "uint64":
      return writer.varint64(value as bigint);
    case "int32":
    case "uint32":
    case "enum":
      return writer.varint64(BigInt(value as number));
    case "double":
      return writer.double(value as number);
    case "float":
      return writer.float(value as number);
    case "bool":
      return writer.varint(value === true ? 1 : 0);
    case "string":
      return writer.lengthDelimited(utf8(value as string));
    case "bytes":
      return writer.lengthDelimited(value as Uint8Array);
    case "message":
      field.schema!().writeNested(writer, value as Init<unknown>);
  }
}

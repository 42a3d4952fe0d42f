/** Inputs for our decoders, and the expected results, derived from descriptors: a new field is tested without an edit. */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { isReflectMessage, reflect, type ReflectMessage } from "@bufbuild/protobuf/reflect";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import fc from "fast-check";
import { flagName } from "../../../proto/plugins/codecs/properties.ts";
import { IDENTIFIER, LOCAL_NUMBERS } from "../../../proto/plugins/codecs/selection.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { clampInt64 } from "../../../src/base/varint.ts";
import { decodeMessage } from "../../../src/state/apply/mod.ts";

const DEPTH_MAX = 5;
const UNKNOWN_FIELD = 18_999;
const INTEGER = fc.oneof(fc.bigInt(-1n, 5n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n));

/** Encoded messages whose fields come in any order and any number of times, among unknown ones. */
export function encodings(message: DescMessage, depth: number = 0): fc.Arbitrary<Uint8Array> {
  const known = depth === DEPTH_MAX ? [] : message.fields.map((field) => fieldEncodings(field, depth));
  const field = fc.oneof(varints(UNKNOWN_FIELD), delimited(UNKNOWN_FIELD, fc.uint8Array()), ...known);
  return fc.array(field, { maxLength: known.length + 2 }).map((fields) => new Uint8Array(Buffer.concat(fields)));
}

function fieldEncodings(field: DescField, depth: number): fc.Arbitrary<Uint8Array> {
  const { number, message, scalar } = field;
  if (message !== undefined) return delimited(number, encodings(message, depth + 1));
  if (scalar === ScalarType.BYTES) return delimited(number, fc.uint8Array());
  if (scalar === ScalarType.STRING) return delimited(number, fc.oneof(fc.string().map(utf8), fc.uint8Array()));
  if (field.fieldKind === "list") return fc.oneof(varints(number), delimited(number, fc.uint8Array({ max: 5 })));
  return varints(number);
}

function varints(number: number): fc.Arbitrary<Uint8Array> {
  return INTEGER.map((value) => new BinaryWriter().tag(number, WireType.Varint).int64(value).finish());
}

function delimited(number: number, contents: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> {
  return contents.map((bytes) => new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(bytes).finish());
}

/** What the protobuf library reads, in the shape of our decoded requests. Throws WireError. */
export function decodeByLibrary(message: DescMessage, bytes: Uint8Array): object {
  return inOurShape(reflect(message, decodeMessage(message, bytes)));
}

function inOurShape(message: ReflectMessage): object {
  const result: Record<string, unknown> = {};
  for (const name of Object.keys(LOCAL_NUMBERS[message.desc.typeName] ?? {})) result[name] = 0;
  for (const field of message.fields) {
    if (field.fieldKind === "message" && field.oneof !== undefined) {
      result.kind ??= "none";
      if (message.isSet(field)) Object.assign(result, unionMember(field, inOurShape(message.get(field))));
    } else if (field.fieldKind === "list") {
      const items = [...message.get(field)].map((item) => valueOf(field, item));
      if (field.enum === undefined) result[field.localName] = items;
      else for (const value of field.enum.values) result[flagName(value)] = items.includes(value.number);
    } else result[field.localName] = valueOf(field, message.get(field));
  }
  return result;
}

function valueOf(field: DescField, value: unknown): unknown {
  if (isReflectMessage(value)) return inOurShape(value);
  return typeof value === "bigint" && !IDENTIFIER.test(field.name) ? clampInt64(value) : value;
}

/** The kind of `request_delete_range` is "delete", and that of `create_request` is "create". */
function unionMember(field: DescField, value: object): object {
  const [kind] = field.name.split("_").filter((word) => word !== "request");
  return kind === "cancel" || kind === "progress" ? { kind, ...value } : { kind, [kind]: value };
}

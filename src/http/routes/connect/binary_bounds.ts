/** Limits the messages that the protobuf library decodes. It cannot yield, and takes 0.6 s for 2 MB of tiny fields. */

import { isUtf8 } from "node:buffer";
import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { wireTypeOf } from "../../../api/mod.ts";
import { varintSize, WIRE_BYTES, WIRE_VARINT, WireError, WireReader } from "../../../base/varint.ts";

/**
 * The maximum number of fields in a message that the library decodes. Each becomes an object for the duration of the
 * call. For comparison, a transaction of 128 puts has about 512 fields.
 */
export const DECODED_FIELDS_MAX = 1024;
/**
 * The maximum nesting of a message that is given to the protobuf library. The library refuses more than 100 levels,
 * although a valid transaction can have more.
 */
const DECODED_DEPTH_MAX = 64;

/**
 * Whether a message is within the limits and well-formed. The library ignores wire types, so in a malformed message it
 * could find other fields than were counted here.
 */
export function isDecodable(descriptor: DescMessage, bytes: Uint8Array): boolean {
  try {
    return countFields(descriptor, new WireReader(bytes), 0, 0) <= DECODED_FIELDS_MAX;
  } catch (reason) {
    if (reason instanceof WireError) return false;
    throw reason;
  }
}

/**
 * Returns `count` plus the number of fields in a message, and stops counting beyond DECODED_FIELDS_MAX. Returns
 * Infinity if the protobuf library might decode the message differently from etcd.
 */
function countFields({ fields }: DescMessage, reader: WireReader, count: number, depth: number): number {
  if (depth > DECODED_DEPTH_MAX) return Infinity;
  while (reader.position < reader.end && ++count <= DECODED_FIELDS_MAX) {
    const start = reader.position, tag = reader.nextTag(), wireType = tag & 7;
    if (reader.position - start !== varintSize(tag)) return Infinity;
    const field = fields.find(({ number }) => number === tag >>> 3);
    if (field === undefined) {
      if (wireType !== WIRE_VARINT && wireType !== WIRE_BYTES) return Infinity;
      reader.skip(tag);
    } else if (wireType !== wireTypeOf(field)) {
      if (field.fieldKind !== "list" || wireType !== WIRE_BYTES) return Infinity;
      const packed = reader.message();
      while (packed.position < packed.end && ++count <= DECODED_FIELDS_MAX) packed.skip(wireTypeOf(field));
    } else if (field.fieldKind === "map") return Infinity;
    else if (field.message !== undefined) count = countFields(field.message, reader.message(), count, depth + 1);
    else if (field.scalar !== ScalarType.STRING) reader.skip(tag);
    else if (!isUtf8(reader.view())) return Infinity;
  }
  return count;
}

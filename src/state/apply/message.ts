import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  ScalarType,
  toBinary,
} from "@bufbuild/protobuf";
import { rawText } from "../../base/text/raw_text.ts";
import { WIRE_BYTES, WireError, WireReader, wireTag, WireWriter } from "../../base/varint.ts";

/** A text field holds bytes that are not UTF-8. */
export class TextError extends WireError {
  constructor() {
    super("string field contains invalid UTF-8");
    this.name = "TextError";
  }
}

/** Unknown fields are discarded. One request can hold a million, and keeping them takes the library half a second. */
const WITHOUT_UNKNOWN = { readUnknownFields: false };

/**
 * Decodes a message by generated code. Throws WireError, whatever is wrong. Generated code accepts malformed unknown
 * fields, which Go refuses, so all fields are validated first.
 */
export function decodeMessage<Desc extends DescMessage>(schema: Desc, bytes: Uint8Array): MessageShape<Desc> {
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) reader.skip(tag);
  try {
    return fromBinary(schema, bytes, WITHOUT_UNKNOWN);
  } catch (error) {
    // TextDecoder reports invalid UTF-8 with a TypeError.
    throw error instanceof TypeError ? new TextError() : new WireError((error as Error).message);
  }
}

export type Decode = typeof decodeMessage;

/**
 * As `decodeMessage`, but the message's own string fields may hold any bytes (see `raw_text.ts`). etcd 3.6 commits and
 * applies such names of users and roles, so skipping their entries would lose those users and their writes.
 */
export function decodeCommitted<Desc extends DescMessage>(schema: Desc, bytes: Uint8Array): MessageShape<Desc> {
  try {
    return decodeMessage(schema, bytes);
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
  }
  const reader = new WireReader(bytes);
  const others = new WireWriter();
  const texts: Record<string, string> = {};
  for (let start = 0, tag = reader.nextTag(); tag !== 0; start = reader.position, tag = reader.nextTag()) {
    const field = schema.fields.find(({ number }) => wireTag(number, WIRE_BYTES) === tag);
    if (field?.fieldKind === "scalar" && field.scalar === ScalarType.STRING) {
      texts[field.localName] = rawText(reader.view());
    } else {
      reader.skip(tag);
      others.raw(bytes.subarray(start, reader.position));
    }
  }
  return Object.assign(decodeMessage(schema, others.finish()), texts);
}

export function encode<Desc extends DescMessage>(schema: Desc, init: MessageInitShape<Desc>): Uint8Array {
  return toBinary(schema, create(schema, init));
}

import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { WireError, WireReader } from "../../base/varint.ts";

/** A text field holds bytes that are not UTF-8. */
export class TextError extends WireError {
  constructor() {
    super("string field contains invalid UTF-8");
    this.name = "TextError";
  }
}

/** A million fields that are unknown fit into one request: to keep them takes the library half a second. */
const WITHOUT_UNKNOWN = { readUnknownFields: false };

/**
 * Decodes a message by generated code. Throws WireError, whatever is wrong. Generated code passes over flaws of fields that
 * it does not know, and Go does not, so the fields are walked by hand first.
 */
export function decodeMessage<Desc extends DescMessage>(schema: Desc, bytes: Uint8Array): MessageShape<Desc> {
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) reader.skip(tag);
  try {
    return fromBinary(schema, bytes, WITHOUT_UNKNOWN);
  } catch (error) {
    // The decoder of texts throws a TypeError of its own.
    throw error instanceof TypeError ? new TextError() : new WireError((error as Error).message);
  }
}

export function encode<Desc extends DescMessage>(schema: Desc, init: MessageInitShape<Desc>): Uint8Array {
  return toBinary(schema, create(schema, init));
}

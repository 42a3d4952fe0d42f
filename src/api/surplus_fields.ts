/** Limits the unknown and duplicate fields of a request. A million fit into 2 MiB, and take half a second to decode. */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { JOB_STEP_BUDGET } from "../base/limits.ts";
import type { Steps } from "../base/steps.ts";
import { WIRE_BYTES, WIRE_FIXED32, WIRE_FIXED64, WIRE_START_GROUP, WIRE_VARINT, WireReader } from "../base/varint.ts";
import { ownError } from "../transport/rpc/call/mod.ts";

/** The limit on unknown fields and repetitions of a field. For lists of messages, see `checkSurplusFields`. */
const SURPLUS_FIELDS_MAX = 100_000;
/** A request up to this size cannot exceed the limit, since a field takes at least two bytes. */
export const UNCHECKED_SIZE_MAX = 2 * SURPLUS_FIELDS_MAX;

/**
 * Throws an RpcError if the request has too many surplus fields, or a WireError if it is malformed. With "in steps",
 * the check reads in the order of `TxnDecoder` and yields within lists of messages. With "at once", it never yields,
 * and the items of such lists count as surplus too.
 */
export function* checkSurplusFields(
  root: DescMessage,
  bytes: Uint8Array,
  decoding: "in steps" | "at once",
): Steps<void> {
  const roots = [new WireReader(bytes)];
  let surplusCount = 0;
  let itemCount = 0;
  const walk = ({ fields }: DescMessage, reader: WireReader, isRoot: boolean): "paused" | "done" => {
    for (let seen = 0, tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
      let index = fields.length - 1;
      while (index >= 0 && fields[index].number !== tag >>> 3) index--;
      const field = index < 0 ? undefined : fields[index];
      const start = reader.position;
      const message = (tag & 7) === WIRE_BYTES ? field?.message : undefined;
      if (message === undefined) reader.skip(tag);
      else if (message === root) roots.push(reader.message());
      else walk(message, reader.message(), false);
      const isList = field?.fieldKind === "list";
      // A group or a packed list of enums holds many fields under one tag, so each of its bytes counts as a field.
      if ((tag & 7) === WIRE_START_GROUP || isList && field.enum) surplusCount += reader.position - start;
      // The protobuf library ignores wire types. After a wrong one it may decode any of the remaining bytes as a field,
      // so all of them are counted.
      else if (field && (tag & 7) !== wireTypeOf(field) && !(isList && (tag & 7) === WIRE_BYTES)) {
        surplusCount += bytes.length - start;
      } else if (!(isList && message) || decoding === "at once") surplusCount += index < 0 ? 1 : seen >> index & 1;
      else if (isRoot && ++itemCount % JOB_STEP_BUDGET === 0) return "paused";
      if (index >= 0) seen |= 1 << index;
      if (surplusCount <= SURPLUS_FIELDS_MAX) continue;
      throw ownError("INVALID_REQUEST", {
        detail: `a request may have ${SURPLUS_FIELDS_MAX} unknown or duplicate fields`,
      });
    }
    return "done";
  };
  for (const reader of roots) while (walk(root, reader, true) === "paused") yield;
}

function wireTypeOf({ message, scalar }: DescField): number {
  if (message !== undefined || scalar === ScalarType.STRING || scalar === ScalarType.BYTES) return WIRE_BYTES;
  if (scalar === ScalarType.DOUBLE || scalar === ScalarType.FIXED64 || scalar === ScalarType.SFIXED64) {
    return WIRE_FIXED64;
  }
  if (scalar === ScalarType.FLOAT || scalar === ScalarType.FIXED32 || scalar === ScalarType.SFIXED32) {
    return WIRE_FIXED32;
  }
  return WIRE_VARINT;
}

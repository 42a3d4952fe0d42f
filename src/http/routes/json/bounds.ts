/** Limits on JSON requests. The library parses without yielding, so a request that would take long is refused first. */
import { isUtf8 } from "node:buffer";
import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { parseJson } from "../../../base/text/json_text.ts";
import { ownError } from "../../../transport/rpc/call/mod.ts";

/** A JSON request may always have this many values. Converting them blocks the thread for about 300 ms. */
const JSON_VALUES_MIN = 100_000;
/** The JSON values allowed per unit of `--max-txn-ops`: a comparison and two operations with all their fields. */
const JSON_VALUES_PER_OPERATION = 40;
/** The size limit of a JSON body is never lower than this, whatever the flags are. */
const JSON_SIZE_MIN = 16 * 1024 * 1024;
/** The bytes that the size limits allow for the name and punctuation of each JSON value. */
const JSON_VALUE_SIZE = 32;
/** Base64 has four characters for three bytes, and some encoders add line breaks. */
const CHARACTERS_PER_BYTE_MAX = 1.4;
/** The longest string that a large Connect JSON request may give for a numeric field. */
const JSON_NUMBER_SIZE_MAX = 100;

/**
 * The size limit for a streamed JSON request, which only names keys and leases. A larger one closes a WebSocket, or
 * half-closes an HTTP stream.
 */
export const STREAMED_JSON_SIZE_MAX = 16 * 1024 * 1024;

export interface JsonLimits {
  readonly valuesMax: number;
  /** The size limit of the text, with its indentation and escapes. */
  readonly sizeMax: number;
}

/** Returns JSON limits that admit every request that `--max-request-bytes` and `--max-txn-ops` allow. */
export function jsonLimits(
  options: { readonly maxRequestSize: number; readonly txnOperationsMax?: number },
): JsonLimits {
  const { maxRequestSize, txnOperationsMax = 0 } = options;
  // An operation takes at least four bytes of protobuf.
  const operationsMax = Math.min(txnOperationsMax, maxRequestSize / 4);
  const valuesMax = Math.max(JSON_VALUES_MIN, Math.ceil(JSON_VALUES_PER_OPERATION * operationsMax));
  const base64Size = Math.ceil(maxRequestSize / 3) * 4;
  return { valuesMax, sizeMax: Math.max(JSON_SIZE_MIN, base64Size + JSON_VALUE_SIZE * valuesMax) };
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const BRACKET = 0x5b;
const BRACE = 0x7b;
const decoder = new TextDecoder();

/**
 * Returns a lower bound of the size that `json` has as protobuf, if its fields are known. Indentation and escapes cost
 * little, so this size and the number of values limit the time of a conversion. Throws if there are too many values.
 */
export function measureJson(json: Uint8Array, valuesMax: number): number {
  let valueCount = 1;
  let valueSize = 0;
  let size = 0;
  let isInString = false;
  for (let i = 0; i < json.length; i++) {
    const byte = json[i];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) {
      if (byte === BACKSLASH) i += json[i + 1] === 0x75 ? 5 : 1;
    } else if (byte <= 0x20) continue;
    else if (byte === COMMA || byte === BRACKET || byte === BRACE) {
      if (++valueCount > valuesMax + 1) break;
      valueSize = 0;
    } else if (valueSize === 1 && (byte === BRACKET + 2 || byte === BRACE + 2)) valueCount--; // an empty list or object
    if (++valueSize > JSON_VALUE_SIZE) size++;
  }
  if (valueCount > valuesMax) throw ownError("TOO_MANY_JSON_VALUES", { detail: valuesMax });
  return Math.floor(size / CHARACTERS_PER_BYTE_MAX);
}

/** Refuses what the protobuf library would take long to refuse. Other faults are left to it. */
export function checkForLibrary(descriptor: DescMessage, json: Uint8Array): void {
  // Refuse invalid UTF-8 before decoding, since the runtime takes seconds to replace megabytes of invalid sequences.
  if (!isUtf8(json)) throw ownError("INVALID_REQUEST", { detail: "the JSON is not valid UTF-8" });
  // The library takes 0.3 s to find that two million digits do not fit into 64 bits.
  const due: [DescMessage, unknown][] = [[descriptor, parseJson(decoder.decode(json))]];
  for (const [{ fields }, object] of due) {
    if (typeof object !== "object" || object === null) continue;
    for (const key in object) {
      const field = fields.find(({ name, jsonName }) => key === name || key === jsonName);
      if (field === undefined || field.scalar === ScalarType.BYTES || field.scalar === ScalarType.STRING) continue;
      const values: unknown = Reflect.get(object, key);
      for (const value of Array.isArray(values) ? values : [values]) {
        if (field.message !== undefined) due.push([field.message, value]);
        else if (typeof value === "string" && value.length > JSON_NUMBER_SIZE_MAX) {
          throw ownError("INVALID_REQUEST", { detail: `the value of ${key} is too long for a number` });
        }
      }
    }
  }
}

/** What a request in JSON may hold. The library reads it in one turn, so it is refused before if that would take long. */
import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { Code as ConnectCode, ConnectError } from "@connectrpc/connect";
import { JSON_AT_ONCE_SIZE } from "./limits.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";

/** Values in one request of JSON, at the gateway and over Connect. It is read in one turn, 30 ms for so many. */
export const JSON_VALUES_MAX = 100_000;
/** Characters of a number in a large request in JSON over Connect. */
const JSON_NUMBER_SIZE_MAX = 100;

export const TOO_MANY_VALUES = new RpcError(
  Code.RESOURCE_EXHAUSTED,
  `keelson: a request in JSON may have ${JSON_VALUES_MAX} values; divide it, or send it as protobuf`,
);

const COMMA = 0x2c, BRACKET = 0x5b, BRACE = 0x7b;
const decoder = new TextDecoder();

/** Throws a ConnectError if `json` passes a bound. Other faults are left to the library. */
export function checkJsonBounds(descriptor: DescMessage, json: Uint8Array): void {
  if (json.length <= JSON_AT_ONCE_SIZE) return;
  // One of these stands before each value. Keys and values are base64, which has none of them.
  let count = 0;
  for (let i = 0; i < json.length; i++) if (json[i] === COMMA || json[i] === BRACKET || json[i] === BRACE) count++;
  if (count > JSON_VALUES_MAX) throw new ConnectError(TOO_MANY_VALUES.message, ConnectCode.ResourceExhausted);
  let parsed: unknown;
  try {
    parsed = JSON.parse(decoder.decode(json));
  } catch {
    return;
  }
  checkNumbers(descriptor, parsed);
}

/** The library takes 0.3 s to find that two million digits are no 64-bit integer. */
function checkNumbers(descriptor: DescMessage, parsed: unknown): void {
  const due: [DescMessage, unknown][] = [[descriptor, parsed]];
  for (const [{ fields }, object] of due) {
    if (typeof object !== "object" || object === null) continue;
    for (const [key, values] of Object.entries(object)) {
      const field = fields.find(({ name, jsonName }) => key === name || key === jsonName);
      if (field === undefined || field.scalar === ScalarType.BYTES || field.scalar === ScalarType.STRING) continue;
      for (const value of Array.isArray(values) ? values : [values]) {
        if (field.message !== undefined) due.push([field.message, value]);
        else if (typeof value === "string" && value.length > JSON_NUMBER_SIZE_MAX) {
          throw new ConnectError(`keelson: the value of ${key} is too long for a number`, ConnectCode.InvalidArgument);
        }
      }
    }
  }
}

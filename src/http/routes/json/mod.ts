/**
 * JSON for the protocols that have it: the limits of a request, cutting bytes into values, and printing protobuf as
 * JSON.
 *
 * Read: bounds, values, output, writer.
 */

export { checkJsonBounds, type JsonLimits, jsonLimits, STREAMED_JSON_SIZE_MAX } from "./bounds.ts";
export { goQuoted, JsonSyntaxError, JsonValues, runeCount } from "./values.ts";
export { BodyWindow, FIELD_HEAD_SIZE_MAX, jsonPieces, messageToJson } from "./writer.ts";

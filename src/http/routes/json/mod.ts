/**
 * JSON for the protocols that have it: the limits of a request, cutting bytes into values, and printing protobuf as
 * JSON.
 *
 * Read: bounds, values, output, writer.
 */

export { checkForLibrary, type JsonLimits, jsonLimits, measureJson, STREAMED_JSON_SIZE_MAX } from "./bounds.ts";
export { JsonSyntaxError, JsonValues } from "./values.ts";
export { BodyWindow, FIELD_HEAD_SIZE_MAX, jsonPieces, messageToJson } from "./writer.ts";

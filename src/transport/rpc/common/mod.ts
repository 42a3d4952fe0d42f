/**
 * What both sides of HTTP/2 have to know: the numbers of its frames and the two tables of HPACK. Nothing but constants, so
 * that a client need not load the engine.
 */

export { HUFFMAN_CODE_LENGTHS } from "./huffman_code.ts";
export * from "./protocol.ts";
export { STATIC_FIELDS } from "./static_fields.ts";

/**
 * The HTTP/2 definitions that client and server share: frame constants and the two HPACK tables. They are separate so
 * that a client need not load the server's engine.
 */

export { HUFFMAN_CODE_LENGTHS } from "./huffman_code.ts";
export * from "./protocol.ts";
export { STATIC_FIELDS } from "./static_fields.ts";

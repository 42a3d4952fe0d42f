import { utf8 } from "./bytes.ts";

/** The prefix of Keelson's own keys, such as the definitions of namespaces (frozen). */
export const RESERVED_PREFIX: Uint8Array = utf8("__keelson/");

/** Kubernetes' compactor writes this key in a transaction, and compacts only if that succeeds. */
export const COMPACTOR_KEY: Uint8Array = utf8("compact_rev_key");

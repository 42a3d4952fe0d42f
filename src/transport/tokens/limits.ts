/** Limits shared by several files of this folder. */

/** Bytes of a document of the provider's, milliseconds that it may take to arrive, and the keys that it may hold. */
export const PROVIDER_DOCUMENT_SIZE_MAX = 1024 * 1024;
export const PROVIDER_TIMEOUT_MS = 5000;
export const PROVIDER_KEYS_MAX = 32;

/** Limits shared by several files of this folder. */

/** Limits on a document from the identity provider: its size, its download time, and the number of keys in it. */
export const PROVIDER_DOCUMENT_SIZE_MAX = 1024 * 1024;
export const PROVIDER_TIMEOUT_MS = 5000;
export const PROVIDER_KEYS_MAX = 32;

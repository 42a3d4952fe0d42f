/**
 * Stores of objects (`io/objects`): a directory, S3, and either with all contents encrypted; and the compression of what
 * goes there. Apart from `io/system`, since only backups need it. It knows nothing of what is stored.
 *
 * Invariants
 * 1. An object is there whole or not at all, and never changes.
 * 2. Whatever a store does, the caller gets an ObjectsError that says whether trying again may help. S3 requests
 *    have been retried by then.
 * 3. A listing is complete or an error. A missing bucket or root directory is an error, not an empty store.
 *
 * Read: compression, directory, sealed; then s3, s3_bucket, s3_xml, s3_settings, s3_transport,
 * s3_credential_cache, s3_credentials, s3_credential_agents.
 */
export { systemCompression } from "./compression.ts";
export { DirectoryObjects } from "./directory.ts";
export { S3Objects } from "./s3.ts";
export { SealedObjects } from "./sealed.ts";

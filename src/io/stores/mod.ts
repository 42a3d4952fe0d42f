/**
 * Object stores (`io/objects`): a directory, S3, Azure Blob Storage, and any of them with all contents encrypted; and
 * the compression of what goes there. It is separate from `io/system`, since only backups need it. It knows nothing of
 * what is stored.
 *
 * Invariants
 * 1. An object is there whole or not at all, also while it is replaced.
 * 2. Whatever a store does, the caller gets an ObjectsError that says whether trying again may help. Requests over the
 *    network have been retried by then.
 * 3. A listing is complete or an error. A missing bucket, container or root directory is an error, not an empty store.
 * 4. The clouds' libraries are loaded on demand, and send their requests only through `Transport`.
 *
 * Read: compression, directory, sealed; remote, transport, retrier, credential_cache, xml; s3, s3_bucket, s3_listing,
 * s3_settings, s3_credentials, s3_credential_agents; azure, azure_container, azure_identity.
 */
export { AzureObjects } from "./azure.ts";
export { systemCompression } from "./compression.ts";
export { DirectoryObjects } from "./directory.ts";
export { S3Objects } from "./s3.ts";
export { SealedObjects } from "./sealed.ts";

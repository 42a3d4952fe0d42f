/**
 * Commands that work on files: etcdutl's `snapshot status|restore`, `hashkv`, `migrate` and `defrag`, with its flags,
 * texts and exit codes.
 *
 * Knows nothing of running members. It takes the same file locks as they do, so it never works on a file in use.
 *
 * Invariants
 * 1. Only `restore`, `migrate` and `defrag` write. What they write is complete and durable before it gets its name.
 * 2. A file is checked before anything in it is used.
 * 3. Values are streamed: memory grows at most with the number of keys and revisions.
 *
 * Divergences from etcdutl: `status` compares the SHA-256 of a saved snapshot too and does not wait for ever for a file
 * in use; `hashkv` changes nothing (etcdutl finishes compactions in the file, whose digest is then wrong); a damaged
 * file is an error, where etcdutl may end in a panic.
 *
 * Read in this order: commands, schema, database, digest, compaction, rewrite, staging, data_directory; then what the
 * commands do: snapshot_status, hashkv, initial_cluster, kept_id, new_history, file_ancestors, revocations_warning,
 * restored_member, continuation, source_wal, salvage, snapshot_restore, defrag, schema_version, log_version, migrate; for other
 * commands from_state, snapshot_state.
 */

export {
  DATA_DIRECTORY_FLAG,
  DEFRAG_FILE,
  ETCDUTL_RESTORE,
  FILE_FLAGS,
  HASH_KV,
  MIGRATE,
  OFFLINE_COMPACTION_FLAGS,
  SNAPSHOT_RESTORE,
  SNAPSHOT_STATUS,
} from "./commands.ts";
export { bumpAbove } from "./new_history.ts";
export { LATER_REVOCATIONS_WARNING } from "./revocations_warning.ts";

/** Other commands write and load states with these modules, which are imported on demand. */
export const stateWriters = () => import("./from_state.ts");
export const snapshotLoader = () => import("./snapshot_state.ts");

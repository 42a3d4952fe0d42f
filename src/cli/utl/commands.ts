/**
 * Declares etcdutl's commands and flags, with the same names and defaults. Each implementation is imported when it
 * runs.
 */

import type { Command, Flag } from "../../terminal/command_line/mod.ts";
import { WRITE_OUT } from "../../connection/mod.ts";
import { ETCD_TOKEN } from "./new_history.ts";

/** etcdutl's default for --initial-memory-map-size. Keelson does not use mmap, and ignores the flag. */
const MEMORY_MAP_SIZE = 10n * 1024n ** 3n;

/** The flags that all offline commands take. */
export const FILE_FLAGS: readonly Flag[] = [
  {
    name: "timeout",
    kind: "duration",
    defaultValue: 10_000,
    usage: "how long to wait for a locked file (0: forever)",
  },
  WRITE_OUT,
];

export const DATA_DIRECTORY_FLAG: Flag = {
  name: "data-dir",
  kind: "string",
  usage: "data directory of a stopped member",
  completes: "file",
};

export const OFFLINE_COMPACTION_FLAGS: readonly Flag[] = [
  {
    name: "compact",
    kind: "bool",
    usage: "with --data-dir: also discard the history of all keys",
    isOwn: true,
  },
  {
    name: "wal-dir",
    kind: "string",
    usage: "WAL directory, for --compact (default: inside --data-dir)",
    isOwn: true,
  },
];

export const DEFRAG_FILE: Command = {
  name: "defrag",
  summary: "Defragments the database of a stopped member",
  examples: ["defrag --data-dir default.etcd", "defrag --data-dir default.etcd --compact"],
  flags: [DATA_DIRECTORY_FLAG, ...OFFLINE_COMPACTION_FLAGS],
  requiredFlags: ["data-dir"],
  run: async (invocation) => (await import("./defrag.ts")).defragmentDirectory(invocation),
};

export const HASH_KV: Command = {
  name: "hashkv",
  argumentsUsage: "<filename>",
  completes: ["file"],
  summary: "Prints the KV history hash of a snapshot or database file",
  examples: ["hashkv backup.db"],
  description: "Prints the hash of the history of all keys in a snapshot file, or in the database of\n" +
    "a stopped member, with its revision and compact revision.\nThe file is not modified.",
  argumentCount: 1,
  flags: [{
    name: "rev",
    kind: "int64",
    usage: "revision up to which to hash (default: the newest)",
  }],
  run: async (invocation) => (await import("./hashkv.ts")).hashFile(invocation),
};

export const MIGRATE: Command = {
  name: "migrate",
  summary: "Migrates a stopped member's data to another etcd version",
  examples: ["migrate --data-dir default.etcd --target-version 3.6"],
  flags: [
    DATA_DIRECTORY_FLAG,
    { name: "target-version", kind: "string", usage: 'version to migrate to, "X.Y", at least 3.5' },
    {
      name: "force",
      kind: "bool",
      usage: "write the version even if the data is incompatible with it",
    },
  ],
  requiredFlags: ["data-dir", "target-version"],
  run: async (invocation) => (await import("./migrate.ts")).migrateDirectory(invocation),
};

export const SNAPSHOT_STATUS: Command = {
  name: "status",
  argumentsUsage: "<filename>",
  completes: ["file"],
  summary: "Verifies a snapshot file and prints its statistics",
  examples: ["snapshot status backup.db -w table"],
  description: "Verifies a snapshot file, or the database of a stopped member, and prints its hash,\n" +
    "revision, number of keys, size and storage version.\n\n" +
    "All pages are checked, and the SHA-256 at the end of a saved snapshot is compared.",
  run: async (invocation) => (await import("./snapshot_status.ts")).showSnapshotStatus(invocation),
};

export const ETCDUTL_RESTORE: Command = {
  name: "restore",
  argumentsUsage: "<filename> --data-dir {output dir} [options]",
  completes: ["file"],
  summary: "Restores a snapshot into a new data directory",
  examples: ["snapshot restore backup.db --initial-cluster-token NEW_TOKEN"],
  description: "Creates the data directory for a member of a new cluster from a snapshot.\n\n" +
    "Every member of the new cluster is restored from the same file, with the same\n" +
    "--initial-cluster and --initial-cluster-token and its own --name and\n" +
    "--initial-advertise-peer-urls. The directory appears complete and durable, or not at all.\n\n" +
    "With --skip-hash-check the file can be member/snap/db of a stopped member. The WAL\n" +
    "beside it is then applied too, because it holds the most recent writes.",
  flags: [
    { name: "data-dir", kind: "string", usage: "new data directory (default: <name>.etcd)" },
    { name: "wal-dir", kind: "string", usage: "WAL directory (default: inside --data-dir)" },
    { name: "name", kind: "string", defaultValue: "default", usage: "name of the member" },
    {
      name: "initial-cluster",
      kind: "string",
      defaultValue: "default=http://localhost:2380",
      usage: "names and peer URLs of the new members",
    },
    {
      name: "initial-cluster-token",
      kind: "string",
      defaultValue: ETCD_TOKEN,
      usage: "token from which the new cluster's ID is derived; use a new one for each restore",
    },
    {
      name: "initial-advertise-peer-urls",
      kind: "string",
      defaultValue: "http://localhost:2380",
      usage: "peer URLs of this member, as --initial-cluster names them",
    },
    {
      name: "skip-hash-check",
      kind: "bool",
      usage: "skip the SHA-256 check, which a data directory's database file lacks",
    },
    {
      name: "source-wal-dir",
      isOwn: true,
      kind: "string",
      usage: "WAL to apply to a database file (default: member/wal beside member/snap/db)",
      completes: "file",
    },
    {
      name: "skip-wal",
      isOwn: true,
      kind: "bool",
      usage: "restore a database file without its WAL",
    },
    {
      name: "to-last-readable",
      isOwn: true,
      kind: "bool",
      usage: "restore a database file with the readable part of a damaged or missing WAL",
    },
    {
      name: "drop-damaged",
      kind: "bool",
      usage: "delete the keys whose values are damaged, and compact the history",
    },
    {
      name: "initial-memory-map-size",
      kind: "uint64",
      defaultValue: MEMORY_MAP_SIZE,
      usage: "ignored; accepted for compatibility with etcdutl",
    },
    {
      name: "bump-revision",
      kind: "uint64",
      usage: "amount to raise the revision by, so that it never decreases for clients",
    },
    {
      name: "mark-compacted",
      kind: "bool",
      usage: "compact at the raised revision, so that watchers resynchronize (required with --bump-revision)",
    },
  ],
  run: async (invocation) => (await import("./snapshot_restore.ts")).restoreSnapshot(invocation, "etcdutl"),
};

/** The flags whose defaults differ from etcdutl's. */
const NEW_HISTORY_FLAGS: readonly Flag[] = [
  {
    name: "initial-cluster-token",
    kind: "string",
    usage: `token from which the cluster ID is derived (default: random for one member, else ${ETCD_TOKEN})`,
  },
  {
    name: "bump-revision",
    kind: "uint64",
    usage: "raise the revision by this amount, as etcdutl does, instead of by the clock",
  },
];

export const SNAPSHOT_RESTORE: Command = {
  ...ETCDUTL_RESTORE,
  examples: ["snapshot restore backup.db --data-dir restored"],
  description: `${ETCDUTL_RESTORE.description}\n\n` +
    "By default the revision is raised by the clock and compacted, and the cluster ID is new.\n" +
    "Several members need the same --continue-at, whose value the command prints. For etcdutl's\n" +
    `result, pass --bump-revision 0 --initial-cluster-token ${ETCD_TOKEN}.`,
  flags: [
    ...ETCDUTL_RESTORE.flags!.map((flag) => NEW_HISTORY_FLAGS.find(({ name }) => name === flag.name) ?? flag),
    {
      name: "continue-at",
      isOwn: true,
      kind: "uint64",
      usage:
        "revision at which the cluster continues, the same for all members and new for each restore (default: by the clock)",
    },
  ],
  run: async (invocation) => (await import("./snapshot_restore.ts")).restoreSnapshot(invocation, "keelson"),
};

/** Declares the commands of `keelson backup` and their flags. Each implementation is imported when it runs. */

import type { Command, Flag } from "../../terminal/command_line/mod.ts";
import { SNAPSHOT_RESTORE } from "../utl/mod.ts";
import { withBackup } from "./context_backup.ts";

const HOUR_MS = 3_600_000;

const KEY_FILE: Flag = {
  name: "backup-key-file",
  kind: "string",
  usage: "file with the encryption keys, one per line: 32 bytes in hexadecimal",
  completes: "file",
};

const TO: Flag = {
  name: "to",
  kind: "string",
  isSelector: true,
  usage: "URL of the backup: s3://bucket/folder, azblob://container/folder or file:///directory",
};

const FROM: Flag = { ...TO, name: "from", usage: `${TO.usage} (default: the context's)` };

const CLUSTER: Flag = {
  name: "cluster",
  kind: "string",
  isSelector: true,
  usage: "use only the timelines of this cluster ID",
};

const TIMELINE: Flag = {
  name: "timeline",
  kind: "string",
  isSelector: true,
  usage: "use only this timeline of 'backup list'",
};

const RUN: Command = {
  name: "run",
  summary: "Backs up a member of an etcd or Keelson cluster until it is stopped",
  examples: ["backup run --to s3://bucket/prod --data-dir /var/lib/etcd"],
  description: "Backs up a member of etcd (3.5 or later) or Keelson until it is stopped: its WAL continuously, and\n" +
    "its database at intervals. Run it on the member's machine, as a user who can read the data directory.\n" +
    "Run one for each member; the leader's does the work.",
  flags: [
    TO,
    {
      name: "data-dir",
      kind: "string",
      isSelector: true,
      usage: "data directory of the running member",
      completes: "file",
    },
    {
      name: "wal-dir",
      kind: "string",
      usage: "WAL directory of the member (default: inside --data-dir)",
      completes: "file",
    },
    {
      name: "work-dir",
      kind: "string",
      usage:
        "directory for held WAL segments and database copies, on the WAL's file system (default: <data-dir>/backup)",
      completes: "file",
    },
    {
      name: "backup-interval",
      kind: "duration",
      defaultValue: 10_000,
      usage: "maximum time before a change is stored",
    },
    {
      name: "backup-base-interval",
      kind: "duration",
      defaultValue: 24 * HOUR_MS,
      usage: "how often the whole database is stored; sooner if the stored WAL grows larger than it",
    },
    {
      name: "backup-retention",
      kind: "duration",
      defaultValue: 7 * 24 * HOUR_MS,
      usage: "how far back any moment can be restored",
    },
    {
      name: "backup-hold-bytes",
      kind: "uint64",
      defaultValue: 8n * 1024n ** 3n,
      usage: "maximum bytes of WAL kept on disk while the object store is unreachable",
    },
    KEY_FILE,
    {
      name: "skip-record",
      kind: "bool",
      usage: "run even if the backup's URL cannot be recorded in --data-dir; 'recover' then needs --archive",
    },
    {
      name: "for-parent",
      kind: "bool",
      usage: "query the parent process instead of an endpoint",
      isHidden: true,
    },
  ],
  requiredFlags: ["to", "data-dir"],
  argumentCount: 0,
  run: async (invocation) => (await import("./run.ts")).runBackup(invocation),
};

const ADOPT: Command = {
  name: "adopt",
  summary: "Makes a member's cluster the owner of its backup",
  examples: ["backup adopt --data-dir /var/lib/keelson"],
  description:
    "Makes a member's cluster the owner of its backup, in place of another cluster or history. Restores then\n" +
    "return this cluster's data, and the previous owner stores nothing. Its timelines stay, and expire only if\n" +
    "this cluster was restored from them. Run it on the machine of one member, which may be running or stopped.",
  flags: [
    { name: "data-dir", kind: "string", isSelector: true, usage: "data directory of the member", completes: "file" },
    { name: "work-dir", kind: "string", usage: "the --work-dir of 'backup run', if it has one", completes: "file" },
  ],
  requiredFlags: ["data-dir"],
  argumentCount: 0,
  run: async (invocation) => (await import("./adopt.ts")).adoptBackup(invocation),
};

const LIST: Command = {
  name: "list",
  summary: "Shows which moments can be restored",
  examples: ["backup list --from s3://bucket/prod"],
  description:
    "Shows the clusters of a backup, their timelines, and the periods in which every moment can be restored.",
  flags: [FROM, KEY_FILE, {
    name: "for-parent",
    kind: "bool",
    usage: "print the identity and the end of each timeline as JSON, for a member",
    isHidden: true,
  }],
  argumentCount: 0,
  run: async (invocation) => (await import("./list.ts")).listBackups(withBackup(invocation)),
};

const TEMPORARY: Flag = {
  name: "work-dir",
  kind: "string",
  usage: "directory for a copy of the database and its WAL (default: the temporary directory)",
  completes: "file",
};

/** The flags that `readTarget` reads, besides `--to-last-readable`. */
export const TARGET_FLAGS: readonly Flag[] = [
  { name: "to-revision", kind: "uint64", usage: "the state after this revision" },
  {
    name: "to-time",
    kind: "string",
    isSelector: true,
    usage: 'the state at this time: "2026-12-17T10:41:00Z", "2026-12-17 11:41+01:00" or "10m ago"',
  },
];

export const LAST_READABLE: Flag = {
  name: "to-last-readable",
  kind: "bool",
  usage: "all that is readable in an incomplete source",
};

/** The flags, besides `--from`, with which other commands read a state from a backup. */
export const ARCHIVE_FLAGS: readonly Flag[] = [CLUSTER, TIMELINE, LAST_READABLE, KEY_FILE, TEMPORARY];

const RESTORED_FLAGS = ["data-dir", "wal-dir", "name", "initial-cluster", "initial-advertise-peer-urls"];

const RESTORE: Command = {
  name: "restore",
  summary: "Restores the state of any moment",
  examples: [
    "backup restore --from s3://bucket --to-time 2026-12-17T10:41:00Z",
    'backup restore --from s3://bucket --to-time "10m ago" --dry-run',
    "backup restore --from s3://bucket --to-revision 81234 --output a.db",
  ],
  description: "Restores the newest state, or that of a time or revision, into the data directory of a new\n" +
    "single-member cluster, or into a snapshot file from which 'snapshot restore' creates each member of a\n" +
    "larger one. etcd opens both. The revision is raised, so that watchers notice the restore.",
  flags: [
    FROM,
    CLUSTER,
    TIMELINE,
    ...TARGET_FLAGS,
    LAST_READABLE,
    { name: "for-parent", kind: "bool", usage: "print the result as JSON", isHidden: true },
    {
      name: "output",
      kind: "string",
      usage: "snapshot file to write, instead of a data directory",
      completes: "file",
    },
    {
      name: "dry-run",
      kind: "bool",
      usage: "report which state would be restored, and write nothing",
    },
    {
      name: "bump-revision",
      kind: "uint64",
      usage: "how far to raise the revision above the newest in the backup; 0: not at all (default: by the clock)",
    },
    ...SNAPSHOT_RESTORE.flags!.filter(({ name }) => RESTORED_FLAGS.includes(name)),
    {
      name: "initial-cluster-token",
      kind: "string",
      usage: "token from which the new cluster's ID is derived (default: a random one)",
    },
    TEMPORARY,
    KEY_FILE,
  ],
  argumentCount: 0,
  run: async (invocation) => (await import("./restore.ts")).restoreBackup(withBackup(invocation)),
};

const VERIFY: Command = {
  name: "verify",
  summary: "Verifies a backup by restoring all of it",
  examples: ["backup verify --from s3://bucket/prod"],
  description: "Replays the WAL from each base to the next one and compares the two states: keys, leases,\n" +
    "users and roles. Needs as much memory as a member, and only read access. Run it on a schedule,\n" +
    "on another machine. The exit code is 1 if it finds a problem, or if the backup is not recent.\n" +
    "If the key file has several keys, it also says which of them the backup still needs.",
  flags: [FROM, CLUSTER, TIMELINE, TEMPORARY, KEY_FILE, {
    name: "max-age",
    kind: "duration",
    defaultValue: 15 * 60_000,
    usage: "fail if the backup ends longer ago than this; 0: accept any age",
  }],
  argumentCount: 0,
  run: async (invocation) => (await import("./verify.ts")).verifyBackup(withBackup(invocation)),
};

export const BACKUP: Command = {
  name: "backup",
  group: "Cluster",
  summary: "Backs up a cluster continuously, and restores any moment",
  examples: ["backup run --to s3://bucket/prod --data-dir /var/lib/etcd", "backup list --from s3://bucket/prod"],
  subcommands: [ADOPT, LIST, RESTORE, RUN, VERIFY],
};

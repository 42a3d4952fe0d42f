/**
 * After a quorum loss, `keelson recover` turns a surviving member into a new single-member cluster, with all writes
 * from its disk and from the backup. It reports what may be lost before it changes anything.
 *
 * Invariants
 * 1. Nothing is changed while the member runs, or while enough members are reachable for a quorum, since the cluster
 *    then needs no recovery.
 * 2. The old directory is kept as it was, and no member serves a directory that is half exchanged (places.ts).
 * 3. The new cluster has another ID, so members of the old one cannot connect to it.
 *
 * Read in this order: stopped_member, others, wal_in_place, places, run_record, archive, omitted, recover. resolve implements
 * `keelson resolve`, which keeps or discards a member's data that conflicts with its cluster's, without creating a new
 * cluster.
 */

import type { Command } from "../../terminal/command_line/mod.ts";
import { LAST_READABLE } from "../backup/mod.ts";

export const RECOVER: Command = {
  name: "recover",
  group: "Cluster",
  summary: "Rebuilds a cluster from one survivor after quorum loss",
  examples: ["recover --data-dir /var/lib/etcd", "recover --data-dir /var/lib/etcd --archive s3://bucket/prod"],
  description: "Recovers a cluster that has permanently lost its quorum. Reads the data directory of a\n" +
    "stopped survivor, reports what may be lost, asks for confirmation, and turns it into a\n" +
    "new single-member cluster. The old directory is kept. Other members then join it:\n" +
    "by themselves with --cluster-peers, and otherwise with --join. If the member had a backup,\n" +
    "the writes that only the backup has are added.",
  flags: [
    {
      name: "data-dir",
      kind: "string",
      isSelector: true,
      usage: "data directory of the stopped survivor",
      completes: "file",
    },
    {
      name: "wal-dir",
      kind: "string",
      usage: "its WAL directory (default: inside --data-dir)",
      completes: "file",
    },
    {
      name: "archive",
      kind: "string",
      isSelector: true,
      usage: "URL of the backup that may hold newer entries (default: the one that the member last had)",
    },
    {
      name: "without-archive",
      kind: "bool",
      usage: "do not read the member's backup, and lose the writes that only it has",
    },
    {
      name: "backup-key-file",
      kind: "string",
      usage: "file with the encryption key of the archive",
      completes: "file",
    },
    {
      name: "work-dir",
      kind: "string",
      usage: "directory with free space for a database from the archive (default: the temporary directory)",
      completes: "file",
    },
    LAST_READABLE,
    {
      name: "bump-revision",
      kind: "uint64",
      usage:
        "how far to raise the revision; must exceed the number of writes that may be lost; 0: not at all (default: by the clock)",
    },
    { name: "yes", kind: "bool", usage: "do not ask for confirmation" },
  ],
  requiredFlags: ["data-dir"],
  argumentCount: 0,
  run: async (invocation) => (await import("./recover.ts")).recover(invocation),
};

export const RESOLVE: Command = {
  name: "resolve",
  group: "Cluster",
  summary: "Gives up the data of a held member, or lifts its hold",
  examples: ["resolve --data-dir /var/lib/keelson --discard"],
  description: "Decides on a member that --cluster-peers holds, because its data conflicts with the cluster's.\n" +
    "Run it on that member's machine; the member may be running. Nothing is deleted. To keep its\n" +
    "data without reusing revisions that clients have seen, use 'recover' instead of --keep.",
  flags: [
    {
      name: "data-dir",
      kind: "string",
      isSelector: true,
      usage: "data directory of the held member",
      completes: "file",
    },
    { name: "discard", kind: "bool", usage: "set its data aside, and join the cluster" },
    { name: "keep", kind: "bool", usage: "serve its data; stop the other side first" },
  ],
  requiredFlags: ["data-dir"],
  argumentCount: 0,
  run: async (invocation) => (await import("./resolve.ts")).resolve(invocation),
};

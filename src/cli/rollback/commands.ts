/** The three commands with their flags. What a command does is loaded when it is called. */

import type { Command, Flag } from "../../terminal/command_line/mod.ts";
import { ARCHIVE_FLAGS } from "../backup/mod.ts";

const SELECTION_FLAGS: readonly Flag[] = [
  {
    name: "prefix",
    kind: "string",
    defaultValue: "",
    usage: "the keys with this prefix; write any byte as \\xNN, and a backslash as \\\\",
    completes: "key",
  },
  { name: "all", kind: "bool", defaultValue: false, usage: "all keys except Keelson's own, instead of --prefix" },
  { name: "to-revision", kind: "uint64", defaultValue: 0n, usage: "the state after this revision" },
  {
    name: "to-time",
    kind: "string",
    defaultValue: "",
    usage: 'the state at this time: "2026-12-17T10:41:00Z", "2026-12-17 11:41+01:00" or "10m ago"',
  },
  {
    name: "from",
    kind: "string",
    defaultValue: "",
    usage: "read the state from a backup URL or a snapshot file, instead of the cluster's history",
    completes: "file",
  },
  ...ARCHIVE_FLAGS,
];

const WRITE_FLAGS: readonly Flag[] = [
  { name: "dry-run", kind: "bool", defaultValue: false, usage: "list every difference, and write nothing" },
  { name: "yes", kind: "bool", defaultValue: false, usage: "do not ask for confirmation" },
  {
    name: "expired-leases",
    kind: "string",
    defaultValue: "skip",
    usage: "for keys whose lease no longer exists: skip them, or detach to write them without a lease",
    completes: ["skip", "detach"],
  },
  {
    name: "base-revision",
    kind: "uint64",
    defaultValue: 0n,
    usage: "leave keys alone that changed after this revision; continues an interrupted run (default: the current one)",
  },
];

const ROLLBACK: Command = {
  name: "rollback",
  group: "Key-value",
  summary: "Restores a prefix to an earlier state, in the running cluster",
  examples: [
    'rollback --prefix /acme/ --to-time "10m ago"',
    "rollback --prefix /acme/ --to-revision 81234 --dry-run",
    'rollback --prefix /acme/ --to-time "2d ago" --from s3://bucket/prod',
    "rollback --prefix /acme/ --from snapshot.db",
  ],
  description:
    "Restores the keys of a prefix to an earlier state, from the cluster's history, a backup or a snapshot.\n" +
    "It shows the difference and asks, then writes ordinary transactions: revisions grow, watchers see events,\n" +
    "and a key that changes meanwhile is left alone and reported. It prints the command that undoes it.",
  completes: [],
  argumentCount: 0,
  flags: [...SELECTION_FLAGS, ...WRITE_FLAGS],
  run: async (invocation) => (await import("./rollback.ts")).rollBack(invocation),
};

const EXPORT: Command = {
  name: "export",
  group: "Key-value",
  argumentsUsage: "<file>",
  summary: "Writes the keys of a prefix to a file",
  examples: ["export --prefix /acme/ acme.export", "export --prefix /acme/ --from snapshot.db acme.export"],
  description: "Writes the keys of a prefix, with their values and lease IDs at one revision, to a file for 'import'.",
  completes: ["file"],
  argumentCount: 1,
  flags: SELECTION_FLAGS,
  run: async (invocation) => (await import("./export.ts")).exportPrefix(invocation),
};

const IMPORT: Command = {
  name: "import",
  group: "Key-value",
  argumentsUsage: "<file>",
  summary: "Writes the keys of an export file into the cluster",
  examples: ["import acme.export", "import acme.export --prefix /acme-copy/ --prune --yes"],
  description: "Checks a file made by 'export', shows how the cluster differs from it and asks, then creates and\n" +
    "updates keys as 'rollback' does. Keys that the file lacks are kept, unless --prune is set.",
  completes: ["file"],
  argumentCount: 1,
  flags: [
    {
      name: "prefix",
      kind: "string",
      defaultValue: "",
      usage: "replace the exported prefix with this one; write any byte as \\xNN",
      completes: "key",
    },
    { name: "prune", kind: "bool", defaultValue: false, usage: "delete the keys of the prefix that the file lacks" },
    ...WRITE_FLAGS,
  ],
  run: async (invocation) => (await import("./import.ts")).importFile(invocation),
};

export const ROLLBACK_COMMANDS: readonly Command[] = [ROLLBACK, EXPORT, IMPORT];

/** Declares `rollback`, `export` and `import` with their flags. Each implementation is imported when it runs. */

import { badArguments, type Command, type Flag, type Invocation } from "../../terminal/command_line/mod.ts";
import { ARCHIVE_FLAGS, TARGET_FLAGS, withBackup } from "../backup/mod.ts";

const SELECTION_FLAGS: readonly Flag[] = [
  {
    name: "prefix",
    kind: "string",
    isSelector: true,
    usage: "the keys with this prefix; write any byte as \\xNN, and a backslash as \\\\",
    completes: "key",
  },
  { name: "all", kind: "bool", usage: "every key except Keelson's own" },
  ...TARGET_FLAGS,
  {
    name: "from",
    kind: "string",
    isSelector: true,
    usage: "read the state from a backup URL or a snapshot file, instead of the cluster's history",
    completes: "file",
  },
  { name: "from-backup", kind: "bool", usage: "read the state from the context's backup" },
  ...ARCHIVE_FLAGS,
];

/** Turns --from-backup into --from. */
function withSource(invocation: Invocation): Invocation {
  if (!invocation.flags.boolean("from-backup")) return invocation;
  const other = ["from", "continue", "undo"].find((name) => invocation.flags.isSet(name));
  if (other !== undefined) throw badArguments(`--from-backup and --${other} are mutually exclusive`);
  return withBackup(invocation);
}

const WRITE_FLAGS: readonly Flag[] = [
  { name: "dry-run", kind: "bool", usage: "list every difference, and write nothing" },
  { name: "yes", kind: "bool", usage: "do not ask for confirmation" },
  {
    name: "force",
    kind: "bool",
    usage: "accept arguments that look like a mistake, such as a prefix that covers several tenants",
  },
  {
    name: "skip-checks",
    kind: "bool",
    usage: "begin even if the server expects to refuse a write, or to stop other tenants",
  },
  {
    name: "plan-file",
    kind: "string",
    isSelector: true,
    usage: "new file for what continuing and undoing need (default: in $TMPDIR or /var/tmp)",
    completes: "file",
  },
  {
    name: "live-leases",
    kind: "string",
    defaultValue: "skip",
    usage: "skip, attach or detach keys that are not on their lease, which still exists",
    completes: ["skip", "attach", "detach"],
  },
  {
    name: "expired-leases",
    kind: "string",
    defaultValue: "skip",
    usage: "for keys whose lease no longer exists: skip them, or detach them from it",
    completes: ["skip", "detach"],
  },
  {
    name: "held-keys",
    kind: "string",
    defaultValue: "skip",
    usage: "skip or remove keys that are on a lease now, such as locks",
    completes: ["skip", "remove"],
  },
  {
    name: "base-revision",
    kind: "uint64",
    usage: "leave keys alone that changed after this revision (default: the current one)",
  },
];

const ROLLBACK: Command = {
  name: "rollback",
  group: "Key-value",
  summary: "Restores a prefix to an earlier state, in the running cluster",
  examples: [
    'rollback --prefix /acme/ --to-time "10m ago"',
    "rollback --prefix /acme/ --to-revision 81234 --dry-run",
    "rollback --prefix /acme/ --to-revision 81234 --only-missing",
    "rollback --pattern '/registry/*/shop/' --to-revision 81234",
    'rollback --prefix /acme/ --to-time "2d ago" --from s3://bucket/prod',
    "rollback --undo /var/tmp/keelson-81240-3f2a9c1e.plan",
  ],
  description:
    "Restores the keys of a prefix to an earlier state, from the cluster's history, a backup or a snapshot.\n" +
    "It shows the difference and asks, then writes ordinary transactions: revisions grow, watchers see events,\n" +
    "and a key that changes meanwhile is left alone and reported. It prints the command that undoes it.",
  completes: [],
  argumentCount: 0,
  flags: [...SELECTION_FLAGS, ...WRITE_FLAGS, {
    name: "pattern",
    kind: "strings",
    isSelector: true,
    usage: "the keys that match, or with a final / those below; * matches within one segment",
  }, {
    name: "only-missing",
    kind: "bool",
    usage: "only bring back keys that no longer exist",
  }, {
    name: "continue",
    kind: "string",
    isSelector: true,
    usage: "finish the rollback or import of this plan file",
    completes: "file",
  }, {
    name: "undo",
    kind: "string",
    isSelector: true,
    usage: "undo the rollback or import of this plan file",
    completes: "file",
  }, {
    name: "overwrite",
    kind: "bool",
    usage: "with --continue or --undo: also write the keys that other clients have changed",
  }],
  run: async (invocation) => (await import("./rollback.ts")).rollBack(withSource(invocation)),
};

const EXPORT: Command = {
  name: "export",
  group: "Key-value",
  argumentsUsage: "<file>",
  summary: "Writes the keys of a prefix to a file",
  examples: [
    "export --prefix /acme/ acme.export",
    "export --prefix /acme/ acme.yaml",
    "export --prefix /acme/ --from snapshot.db acme.export",
  ],
  description:
    "Writes the keys of a prefix, with their values and lease IDs at one revision, to a file for 'import'.\n" +
    "A name that ends in .json, .yaml or .yml selects that format, and any other a binary one with checksums.",
  completes: ["file"],
  argumentCount: 1,
  flags: [...SELECTION_FLAGS, {
    name: "force",
    kind: "bool",
    usage: "replace the export of another prefix or cluster, or a newer one",
  }],
  run: async (invocation) => (await import("./export.ts")).exportPrefix(withSource(invocation)),
};

const IMPORT: Command = {
  name: "import",
  group: "Key-value",
  argumentsUsage: "<file>",
  summary: "Writes the keys of a file into the cluster",
  examples: [
    "import acme.export",
    "import acme.export --prefix /acme-copy/ --prune --yes",
    "import settings.yaml --prefix /app/",
  ],
  description: "Checks a file, shows how the cluster differs from it and asks, then creates\n" +
    "and updates keys as 'rollback' does. Keys that the file lacks are kept, unless --prune is set.\n" +
    "Reads the formats of 'export', a flat JSON or YAML map, and the output of 'etcdctl get -w json'\n" +
    "and 'consul kv export'.",
  completes: ["file"],
  argumentCount: 1,
  flags: [
    {
      name: "prefix",
      kind: "string",
      isSelector: true,
      usage: "replace the exported prefix with this one, or prepend it if the file has none; write any byte as \\xNN",
      completes: "key",
    },
    { name: "prune", kind: "bool", usage: "delete the keys of the prefix that the file lacks" },
    ...WRITE_FLAGS,
  ],
  run: async (invocation) => (await import("./import.ts")).importFile(invocation),
};

export const ROLLBACK_COMMANDS: readonly Command[] = [ROLLBACK, EXPORT, IMPORT];

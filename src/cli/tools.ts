/**
 * The command trees of `keelson`, `etcdctl` and `etcdutl`. This file is loaded before the command is known, so it has
 * only declarations. Each implementation is imported when it runs.
 */

import { CLUSTER_VERSION, ETCD_VERSION } from "../base/version.ts";
import { BACKUP } from "./backup/mod.ts";
import { CLIENT_FLAGS } from "../connection/mod.ts";
import { badArguments, type Command, flagsText, type Invocation } from "../terminal/command_line/mod.ts";
import { completionCommands } from "./completion/mod.ts";
import { CONSOLE } from "./console/mod.ts";
import { CONTEXT } from "./context/mod.ts";
import {
  ACCESS_COMMANDS,
  BENCH,
  BROWSE_COMMANDS,
  CLUSTER_COMMANDS,
  DEFRAG,
  KEY_COMMANDS,
  NAMESPACE,
  SNAPSHOT_SAVE,
  UTILITY_COMMANDS,
} from "./ctl/mod.ts";
import { HEALTH_COMMANDS } from "./health/mod.ts";
import { PLAYGROUND_COMMANDS } from "./playground/mod.ts";
import { POD } from "./pod/mod.ts";
import { PROTO } from "./proto/mod.ts";
import { RECOVER, RESOLVE } from "./recover/mod.ts";
import { ROLLBACK_COMMANDS } from "./rollback/mod.ts";
import { TRUST_COMMANDS } from "./trust/mod.ts";
import { afterSecretFile, hasMemberFlags, toolRoot } from "./tool_root.ts";
import { findProxy, PROXY_COMMANDS } from "./proxy/mod.ts";
import {
  DATA_DIRECTORY_FLAG,
  DEFRAG_FILE,
  ETCDUTL_RESTORE,
  FILE_FLAGS,
  HASH_KV,
  MIGRATE,
  OFFLINE_COMPACTION_FLAGS,
  SNAPSHOT_RESTORE,
  SNAPSHOT_STATUS,
} from "./utl/mod.ts";

const COMMANDS = [...KEY_COMMANDS, ...CLUSTER_COMMANDS, ...ACCESS_COMMANDS, ...UTILITY_COMMANDS];

const OPTIONS: Command = {
  name: "options",
  group: "Utility",
  completes: [],
  summary: "Lists the global flags",
  examples: ["options"],
  run: async ({ console }) => {
    console.out(`The following options can be passed to any command:\n\n${flagsText(CLIENT_FLAGS)}`);
  },
};

/** Returns the `version` command of etcdctl or etcdutl, which prints the same two lines as the original. */
function versionCommand(program: string): Command {
  const apiVersion = CLUSTER_VERSION.split(".").slice(0, 2).join(".");
  return {
    name: "version",
    group: "Utility",
    completes: [],
    summary: `Prints the version of ${program}`,
    examples: ["version"],
    run: async ({ console }) => {
      console.out(`${program} version: ${ETCD_VERSION}\nAPI version: ${apiVersion}\n`);
    },
  };
}

/** Imports the error classes on demand, so that a command that succeeds loads only the modules that it uses. */
async function isExpected(error: unknown): Promise<boolean> {
  return (await import("./expected_failures.ts")).isExpectedFailure(error);
}

/** etcdctl 3.6 dropped `restore` and `status`. They are kept here, because many runbooks still use them. */
const SNAPSHOT: Command = {
  name: "snapshot",
  group: "Cluster",
  summary: "Saves, checks and restores snapshots",
  examples: ["snapshot save backup.db", "snapshot restore backup.db --data-dir restored"],
  subcommands: [withFileFlags(SNAPSHOT_RESTORE), SNAPSHOT_SAVE, withFileFlags(SNAPSHOT_STATUS)],
};

const ETCDCTL: Command = {
  ...toolRoot("etcdctl"),
  isExpected,
  summary: "Command-line client for a cluster",
  examples: ["put greeting hello", "watch greeting", "endpoint status --cluster -w table"],
  subcommands: [
    ...COMMANDS,
    DEFRAG,
    SNAPSHOT,
    ...completionCommands("etcdctl", () => ETCDCTL),
    OPTIONS,
    versionCommand("etcdctl"),
  ],
};

const ETCDUTL: Command = {
  name: "etcdutl",
  summary: "Offline tools for data directories and snapshots",
  examples: ["snapshot status backup.db -w table", "snapshot restore backup.db --initial-cluster-token NEW_TOKEN"],
  persistentFlags: FILE_FLAGS,
  isExpected,
  subcommands: [
    ...completionCommands("etcdutl", () => ETCDUTL),
    DEFRAG_FILE,
    HASH_KV,
    MIGRATE,
    {
      name: "snapshot",
      summary: "Checks and restores snapshots",
      examples: ["snapshot status backup.db -w table"],
      subcommands: [ETCDUTL_RESTORE, SNAPSHOT_STATUS],
    },
    versionCommand("etcdutl"),
  ],
};

/** Adds etcdutl's global flags to an offline command. */
function withFileFlags(command: Command): Command {
  return { ...command, flags: [...command.flags ?? [], ...FILE_FLAGS.filter((flag) => !CLIENT_FLAGS.includes(flag))] };
}

function own(...commands: Command[]): Command[] {
  return commands.map((command) => ({ ...command, isOwn: true }));
}

/** Lists `keelson config` in the help. The command takes a member's flags, so the server's code runs it. */
const CONFIG: Command = {
  name: "config",
  group: "Utility",
  summary: "Prints a member's effective configuration",
  examples: ["config --name m1 > m1.yaml", "config --elsewhere --config-file keelson.yaml"],
  description: "Checks the flags, variables or file of a member, and prints its settings.",
  flags: [{
    name: "elsewhere",
    kind: "bool",
    usage: "for a member on another machine: ignore this one's addresses, and the files that the settings name",
  }],
  // This runs only if `config` is abbreviated or follows a client flag, or if the program is invoked as etcd.
  run: () => Promise.reject(badArguments('write "keelson config" in full, followed by the flags of a member')),
};

async function printVersion({ console }: Invocation): Promise<void> {
  console.out((await import("../server/mod.ts")).versionText());
}

/** `keelson -v` prints the version. With a value, -v is instead a server flag that both etcd and Keelson ignore. */
const SHORT_VERSION: Command = {
  name: "keelson",
  summary: "Prints the version of keelson",
  flags: [{ name: "version", shorthand: "v", kind: "bool", usage: "print the version" }],
  run: printVersion,
};

const RUN_A_MEMBER = "`keelson` without a command runs a member; `keelson dev` runs a throwaway one.";
const LIST_KEYS = 'To list keys, run `keelson ls`, or `keelson get "" --prefix --keys-only` for all.';

const KEELSON: Command = {
  ...toolRoot("keelson"),
  isExpected,
  guesses: {
    ...Object.fromEntries(["serve", "server", "start", "run", "up"].map((word) => [word, RUN_A_MEMBER])),
    ...Object.fromEntries(["list", "keys"].map((word) => [word, LIST_KEYS])),
    restore: "See `keelson snapshot restore` for a snapshot file, and `keelson backup restore` for a backup.",
    undo: "To restore a prefix to an earlier state, run `keelson rollback`.",
    join: "To join a cluster, run a member with --join.",
  },
  summary: "etcd in one executable, and its tools",
  description: "etcd in one executable, and its tools. Without a command it runs a member, which keeps its data in " +
    'default.etcd; "keelson help flags" lists the flags of a member.',
  examples: ["dev", "put greeting hello", "watch greeting", "status"],
  everyday: {
    "Try it": ["dev", "demo"],
    "Work with keys": ["get", "put", "del", "ls", "watch", "lock"],
    "Check a cluster": ["status", "doctor", "top", "console"],
    "Manage members and access": ["member", "user", "role", "cert"],
    "Back up and restore": ["backup", "snapshot", "rollback"],
  },
  subcommands: [
    ...COMMANDS,
    ...own(...BROWSE_COMMANDS, ...HEALTH_COMMANDS, CONSOLE),
    {
      ...DEFRAG,
      summary: "Defragments running members, or a stopped one's database",
      examples: [...DEFRAG.examples!, ...DEFRAG_FILE.examples!],
      flags: [
        { ...DATA_DIRECTORY_FLAG, usage: `${DATA_DIRECTORY_FLAG.usage}; without it, running members are defragmented` },
        ...FILE_FLAGS.filter((flag) => !CLIENT_FLAGS.includes(flag)),
        ...OFFLINE_COMPACTION_FLAGS,
        ...DEFRAG.flags!,
      ],
      run: (invocation) =>
        (["data-dir", "compact"].some((name) => invocation.flags.isSet(name)) ? DEFRAG_FILE : DEFRAG).run!(invocation),
    },
    SNAPSHOT,
    ...own(NAMESPACE, BACKUP, RECOVER, RESOLVE, ...TRUST_COMMANDS, POD, ...ROLLBACK_COMMANDS),
    { ...withFileFlags(HASH_KV), group: "Cluster" },
    { ...withFileFlags(MIGRATE), group: "Cluster" },
    ...PROXY_COMMANDS,
    ...own(...PLAYGROUND_COMMANDS, BENCH, CONFIG, CONTEXT, PROTO),
    ...completionCommands("keelson", () => KEELSON),
    OPTIONS,
    {
      ...versionCommand("keelson"),
      run: printVersion,
    },
  ],
};

/** Returns the command tree for `program` and `args`, or undefined if the server should handle them. */
export function findTool(program: string, args: readonly string[]): Command | undefined {
  if (program === "etcdctl") return ETCDCTL;
  if (program === "etcdutl") return ETCDUTL;
  const [first = "-", second] = args;
  const proxy = findProxy(program, first);
  if (proxy !== undefined) return proxy;
  if (program === "etcd") {
    return KEELSON.subcommands!.some((command) => command.name === first) ? KEELSON : undefined;
  }
  if (first === "-v" && second === undefined) return SHORT_VERSION;
  const rest = afterSecretFile(args);
  if (rest !== undefined) return findTool(program, rest);
  if (first === CONFIG.name) return undefined;
  if (first === "help") return second === "flags" ? undefined : KEELSON;
  return hasMemberFlags(program, args) ? undefined : KEELSON;
}

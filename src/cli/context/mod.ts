/**
 * `keelson context`: names for clusters. `connection/context.ts` applies them. No command here connects to a member.
 *
 * Invariants
 * 1. A context holds paths and names, never a password, token or key.
 * 2. The file is replaced in one step, and only after all input is checked.
 *
 * Read in this order: change, list.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

const ADD: Command = {
  name: "add",
  argumentsUsage: "<name>",
  completes: [],
  summary: "Saves a cluster's endpoints, credential files and backup",
  examples: ["context add prod --endpoints db1:2379 --secret-file secret"],
  description: "Saves --endpoints under a name, with any of --secret-file, --cacert, --cert, --key, --user\n" +
    "and the flags below. It saves the paths of files, but no password, and reads no variables.",
  argumentCount: 1,
  flags: [
    { name: "backup", kind: "string", isSelector: true, usage: "URL of the cluster's backup" },
    { name: "backup-key-file", kind: "string", usage: "file with the backup's encryption key", completes: "file" },
    { name: "force", kind: "bool", usage: "replace the whole context, if it exists" },
  ],
  requiredFlags: ["endpoints"],
  run: async (invocation) => (await import("./change.ts")).addContext(invocation),
};

const DELETE: Command = {
  name: "delete",
  argumentsUsage: "<name>",
  completes: [],
  summary: "Deletes a context, but none of its files",
  examples: ["context delete staging"],
  argumentCount: 1,
  run: async (invocation) => (await import("./change.ts")).deleteContext(invocation),
};

const LIST: Command = {
  name: "list",
  completes: [],
  summary: "Lists the contexts, and marks the one in effect",
  examples: ["context list", "context list -w json"],
  argumentCount: 0,
  run: async (invocation) => (await import("./list.ts")).listContexts(invocation),
};

const USE: Command = {
  name: "use",
  argumentsUsage: "<name>",
  completes: [],
  summary: "Makes a context the current one, in all shells",
  examples: ["context use prod", "context use --none"],
  flags: [{ name: "none", kind: "bool", usage: "have no current context" }],
  run: async (invocation) => (await import("./change.ts")).useContext(invocation),
};

export const CONTEXT: Command = {
  name: "context",
  group: "Utility",
  summary: "Names clusters, and chooses the one that commands use",
  examples: [...ADD.examples!, "context use prod", "status --context staging"],
  subcommands: [ADD, DELETE, LIST, USE],
};

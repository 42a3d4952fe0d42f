import { flagOf, NAMESPACE_LIMITS } from "../../../base/namespace_limits.ts";
import type { Command, Flag } from "../../../terminal/command_line/mod.ts";

const LIMIT_FLAGS: readonly Flag[] = NAMESPACE_LIMITS.map((limit): Flag => {
  const name = flagOf(limit);
  const usage = `${limit.help} (0: unlimited)`;
  if (limit.kind === "switch") return { name, kind: "bool", usage: limit.help };
  return limit.kind === "size" ? { name, kind: "string", usage } : { name, kind: "uint64", usage };
});

const FORCE: Flag = {
  name: "force",
  kind: "bool",
  usage: "grant or delete the keys of a prefix that looks like a mistake, such as / or a former tenant's",
};

export const NAMESPACE: Command = {
  name: "namespace",
  group: "Cluster",
  summary: "Manages quotas and rate limits for key prefixes",
  description: "A namespace is a key prefix with limits of its own. Any user may run usage, and the role\n" +
    "keelson:monitor may also run list. The other commands need the root role.\n" +
    "In names and prefixes, \\xNN stands for any byte and \\\\ for a backslash.",
  examples: ["namespace create acme --prefix /acme/ --bytes 2GiB", "namespace list"],
  subcommands: [{
    name: "create",
    argumentsUsage: "<name> --prefix <prefix> [options]",
    completes: [],
    summary: "Creates a namespace",
    description: "Creates a namespace. Existing keys with the prefix count towards its limits.\n" +
      "Namespaces cannot overlap.",
    examples: [
      "namespace create acme --prefix /acme/ --bytes 2GiB --role",
      "namespace create tenants --prefix / --each --keys 500000",
    ],
    flags: [
      {
        name: "prefix",
        kind: "string",
        isSelector: true,
        usage: "prefix of its keys; \\xNN stands for any byte",
        completes: "key",
      },
      ...LIMIT_FLAGS,
      {
        name: "each",
        kind: "bool",
        usage: "apply the limits separately to every child (up to the next /) of the prefix, present or future",
      },
      {
        name: "role",
        kind: "bool",
        usage: "also create a role of the same name that can read and write the prefix",
      },
      FORCE,
    ],
    run: async (invocation) => (await import("./change.ts")).createNamespace(invocation),
  }, {
    name: "delete",
    argumentsUsage: "<name> [options]",
    completes: ["namespace"],
    summary: "Deletes a namespace, and keeps its keys unless asked",
    examples: ["namespace delete acme", "namespace delete acme --delete-keys"],
    flags: [
      { name: "delete-keys", kind: "bool", usage: "also delete every key with its prefix" },
      { name: "yes", kind: "bool", usage: "do not ask before deleting keys" },
      FORCE,
    ],
    run: async (invocation) => (await import("./change.ts")).deleteNamespace(invocation),
  }, {
    name: "get",
    argumentsUsage: "<name>",
    completes: ["namespace"],
    summary: "Shows a namespace's limits, usage and children",
    examples: ["namespace get acme", "namespace get tenants -w json"],
    run: async (invocation) => (await import("./show.ts")).getNamespace(invocation),
  }, {
    name: "list",
    completes: [],
    summary: "Lists all namespaces with their limits and usage",
    examples: ["namespace list"],
    run: async (invocation) => (await import("./show.ts")).listNamespaces(invocation),
  }, {
    name: "update",
    argumentsUsage: "<name> [options]",
    completes: ["namespace"],
    summary: "Changes a namespace's limits",
    description: "Changes the given limits and keeps the others. A quota below the present usage\n" +
      "deletes nothing: writes that would add to the usage are refused.",
    examples: [
      "namespace update acme --bytes 4GiB",
      "namespace update acme --read-only",
      "namespace update tenants --child red --keys 0",
    ],
    flags: [
      ...LIMIT_FLAGS,
      {
        name: "child",
        kind: "string",
        isSelector: true,
        usage: "change only this child of a namespace with --each",
      },
      { name: "reset", kind: "bool", usage: "with --child: return to the namespace's limits" },
    ],
    run: async (invocation) => (await import("./change.ts")).updateNamespace(invocation),
  }, {
    name: "usage",
    argumentsUsage: "[prefix]",
    completes: ["key"],
    summary: "Shows the limits and usage of the tenants whose keys you may read",
    examples: ["namespace usage", "namespace usage /teams/red/ -w json"],
    run: async (invocation) => (await import("./show.ts")).showUsage(invocation),
  }],
};

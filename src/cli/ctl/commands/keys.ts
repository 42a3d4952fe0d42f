/** Commands on keys, leases, locks and elections. */

import type { Command } from "../../../terminal/command_line/mod.ts";
import { DEL_FLAGS, GET_FLAGS, PUT_FLAGS, WATCH_FLAGS } from "../key_flags.ts";

const KEY_VALUE = "Key-value";
const CONCURRENCY = "Concurrency";

export const KEY_COMMANDS: readonly Command[] = [{
  name: "get",
  group: KEY_VALUE,
  argumentsUsage: "[options] <key> [range_end]",
  bytesFrom: 0,
  completes: ["key"],
  summary: "Reads a key, or a range of keys",
  examples: ["get greeting", "get app/ --prefix --keys-only"],
  flags: GET_FLAGS,
  run: async (invocation) => (await import("../keys.ts")).get(invocation),
}, {
  name: "put",
  group: KEY_VALUE,
  argumentsUsage: "[options] <key> [value]",
  bytesFrom: 0,
  completes: ["key", "file"],
  summary: "Stores a value under a key",
  examples: ["put greeting hello", "put config < config.json", "put session alive --ttl 5m", "put -- balance -5"],
  description: "Stores a value under a key; without one it is read from standard input.\n" +
    "Arguments after -- are never read as flags.",
  flags: [...PUT_FLAGS, {
    name: "ttl",
    kind: "int",
    usage: "delete the key after this time: seconds, or a duration such as 5m",
    isOwn: true,
  }],
  run: async (invocation) => (await import("../keys.ts")).put(invocation),
}, {
  name: "del",
  group: KEY_VALUE,
  argumentsUsage: "[options] <key> [range_end]",
  bytesFrom: 0,
  completes: ["key"],
  summary: "Deletes a key, or a range of keys",
  examples: ["del greeting", "del app/ --prefix"],
  flags: DEL_FLAGS,
  run: async (invocation) => (await import("../keys.ts")).del(invocation),
}, {
  name: "txn",
  group: KEY_VALUE,
  argumentsUsage: "[options]",
  completes: [],
  summary: "Runs a conditional, atomic transaction",
  examples: ["txn --interactive"],
  flags: [{ name: "interactive", shorthand: "i", kind: "bool", usage: "prompt for each part" }, {
    name: "force",
    kind: "bool",
    usage: "ignore arguments after the value of a put, as etcdctl does",
    isOwn: true,
  }],
  description: "Reads three lists from standard input, each ended by an empty line: conditions,\n" +
    "what to do if all are true, and what to do otherwise:\n\n" +
    '  mod("greeting") > "0"\n\n  put greeting "hello again"\n\n  put greeting hello\n\n' +
    "Conditions are on value, version, create, mod and lease, with =, !=, > and <;\nrequests are put, get and del.",
  run: async (invocation) => (await import("../txn.ts")).txn(invocation),
}, {
  name: "watch",
  group: KEY_VALUE,
  argumentsUsage: "[options] <key> [range_end] [-- command args...]",
  bytesFrom: 0,
  completes: ["key"],
  summary: "Streams changes to keys, or runs a command for each",
  examples: ["watch app/ --prefix", "watch greeting -- sh -c 'echo $ETCD_WATCH_VALUE'"],
  flags: WATCH_FLAGS,
  run: async (invocation) => (await import("../watch.ts")).watch(invocation),
}, {
  name: "compaction",
  group: KEY_VALUE,
  argumentsUsage: "[options] <revision>",
  completes: [],
  summary: "Discards the history before a revision",
  examples: ["compaction 1234"],
  flags: [{
    name: "physical",
    kind: "bool",
    usage: "wait until the old revisions are physically removed",
  }],
  run: async (invocation) => (await import("../keys.ts")).compaction(invocation),
}, {
  name: "lease",
  group: KEY_VALUE,
  summary: "Grants, renews and revokes leases",
  examples: ["lease grant 60", "put session alive --lease 694d71ddacfda227"],
  subcommands: [{
    name: "grant",
    argumentsUsage: "<ttl>",
    completes: [],
    summary: "Grants a lease with a TTL in seconds",
    description: "Grants a lease with a TTL in seconds. `keelson` also takes a duration, such as 10s or 5m.",
    examples: ["lease grant 60"],
    run: async (invocation) => (await import("../leases.ts")).grantLease(invocation),
  }, {
    name: "keep-alive",
    argumentsUsage: "[options] <leaseID>",
    completes: ["lease"],
    summary: "Keeps a lease alive",
    examples: ["lease keep-alive 694d71ddacfda227"],
    flags: [{ name: "once", kind: "bool", usage: "renew it once and exit" }],
    run: async (invocation) => (await import("../leases.ts")).keepAlive(invocation),
  }, {
    name: "list",
    completes: [],
    summary: "Lists all leases",
    examples: ["lease list"],
    run: async (invocation) => (await import("../leases.ts")).listLeases(invocation),
  }, {
    name: "revoke",
    argumentsUsage: "<leaseID>",
    completes: ["lease"],
    summary: "Revokes a lease and deletes its keys",
    examples: ["lease revoke 694d71ddacfda227"],
    run: async (invocation) => (await import("../leases.ts")).revokeLease(invocation),
  }, {
    name: "timetolive",
    argumentsUsage: "<leaseID> [options]",
    completes: ["lease"],
    summary: "Shows the remaining TTL of a lease",
    examples: ["lease timetolive 694d71ddacfda227 --keys"],
    flags: [{ name: "keys", kind: "bool", usage: "also list its keys" }],
    run: async (invocation) => (await import("../leases.ts")).timeToLive(invocation),
  }],
}, {
  name: "lock",
  group: CONCURRENCY,
  argumentsUsage: "<lockname> [command args...]",
  bytesFrom: 0,
  summary: "Acquires a lock, optionally to run a command",
  examples: ["lock nightly -- ./backup.sh", "lock --timeout 30s deploy -- ./deploy.sh"],
  description: "Acquires a lock, and holds it until it is interrupted or the command ends. If the lock is lost or\n" +
    "about to expire, the command and its child processes get SIGTERM, then SIGKILL, and `lock` fails.\n" +
    "If `lock` dies, they are killed at once. Signals are passed on to the command, which finds its\n" +
    "fencing token in KEELSON_FENCING_TOKEN. Background jobs that outlive the command run without the lock.",
  flags: [{
    name: "ttl",
    kind: "int",
    defaultValue: 10n,
    usage: "TTL in seconds: the lock is released that long after this process dies",
  }, {
    name: "timeout",
    kind: "duration",
    usage: "fail if the lock is not acquired within this time (0: wait without a limit)",
    isOwn: true,
  }],
  run: async (invocation) => (await import("../locks.ts")).lock(invocation),
}, {
  name: "__guard-lock",
  isHidden: true,
  summary: "Kills the command of a `lock` that has died",
  run: async (invocation) => (await import("../child/mod.ts")).guardLock(Number(invocation.arguments[0])),
}, {
  name: "__witness-lock",
  isHidden: true,
  summary: "Shows `lock` which signals its process group gets",
  run: async (invocation) => (await import("../child/mod.ts")).witnessGroup(invocation.arguments as NodeJS.Signals[]),
}, {
  name: "elect",
  group: CONCURRENCY,
  argumentsUsage: "<election-name> [proposal]",
  bytesFrom: 0,
  summary: "Campaigns in a leader election, or observes one",
  examples: ["elect api host-1", "elect api --listen"],
  flags: [{ name: "listen", shorthand: "l", kind: "bool", usage: "only observe the leader" }],
  run: async (invocation) => (await import("../locks.ts")).elect(invocation),
}];

/** The commands `ls` and `history`. They use the service `keelson.v1.Inspect`, which etcd does not have. */
export const BROWSE_COMMANDS: readonly Command[] = [{
  name: "ls",
  group: KEY_VALUE,
  argumentsUsage: "[options] [prefix]",
  bytesFrom: 0,
  completes: ["key"],
  summary: "Lists one level of keys, with counts and sizes",
  description:
    "Lists the keys and folders directly below a prefix; a folder ends in /. The size of a key is that of\n" +
    "its value; the size of a folder is what it takes of the quota, without history.",
  examples: ["ls", "ls app/", "ls app/ --recursive"],
  flags: [{
    name: "recursive",
    shorthand: "r",
    kind: "bool",
    usage: "list every key below the prefix, instead of folders",
  }],
  run: async (invocation) => (await import("../inspect/ls.ts")).ls(invocation),
}, {
  name: "history",
  group: KEY_VALUE,
  argumentsUsage: "[options] <key>",
  bytesFrom: 0,
  argumentCount: 1,
  completes: ["key"],
  summary: "Shows the changes of a key or prefix, the newest first",
  description: "Shows the changes of a key or prefix, the newest first. Objects of Kubernetes are decoded.",
  examples: ["history greeting", "history app/ --prefix", "history app/config --diff"],
  flags: [{ name: "limit", kind: "uint64", defaultValue: 20n, usage: "maximum number of changes (0: all)" }, {
    name: "prefix",
    kind: "bool",
    usage: "show the changes of all keys with this prefix, including deleted ones",
  }, {
    name: "diff",
    kind: "bool",
    usage: "show the lines that each change added and removed",
  }, {
    name: "show-managed-fields",
    kind: "bool",
    usage: "with --diff: show the managedFields of Kubernetes' objects too",
  }, {
    name: "reveal",
    kind: "bool",
    usage: "show the Secrets of Kubernetes too",
  }],
  run: async (invocation) => (await import("../inspect/history.ts")).history(invocation),
}, {
  name: "space",
  group: KEY_VALUE,
  argumentsUsage: "[options] [prefix]",
  bytesFrom: 0,
  completes: ["key"],
  summary: "Shows what fills the quota, the largest first",
  description: "Shows how much of the quota the keys and folders below a prefix take, the largest first: their\n" +
    "current values, and their history, which a compaction frees. Deleted keys are included. Without a prefix, a\n" +
    "folder that takes nearly all the space is replaced by its contents.",
  examples: ["space", "space /registry/", "space --recursive --limit 5"],
  flags: [{ name: "limit", kind: "uint64", defaultValue: 20n, usage: "number of rows, at most 1000" }, {
    name: "recursive",
    shorthand: "r",
    kind: "bool",
    usage: "show the largest keys at any depth, instead of folders",
  }],
  run: async (invocation) => (await import("../inspect/space.ts")).space(invocation),
}, {
  name: "locks",
  group: CONCURRENCY,
  argumentsUsage: "[options] [name]",
  bytesFrom: 0,
  completes: [],
  summary: "Shows who holds locks and elections, and who waits",
  description: "Lists the locks and elections. With a name, shows its queue: the holder, the waiters, and any other\n" +
    "key under that name, since later clients wait for such a key too. A leased key with exactly that name, which\n" +
    "some libraries use as a lock, is shown as a holder, but is not in the list of all locks.",
  examples: ["locks", "locks nightly"],
  flags: [{ name: "limit", kind: "uint64", defaultValue: 100n, usage: "maximum number of rows (0: all)" }],
  run: async (invocation) => (await import("../inspect/locks.ts")).locks(invocation),
}, {
  name: "leases",
  group: KEY_VALUE,
  argumentsUsage: "[options] [leaseID]",
  completes: ["lease"],
  summary: "Shows leases with their TTLs and keys",
  description: "Lists the leases with their TTLs and keys. With an ID, shows all keys that end with that lease.",
  examples: ["leases", "leases 694d71ddacfda227"],
  flags: [{ name: "limit", kind: "uint64", defaultValue: 100n, usage: "maximum number of rows (0: all)" }],
  run: async (invocation) => (await import("../inspect/leases.ts")).leases(invocation),
}, {
  name: "top",
  group: "Cluster",
  argumentCount: 0,
  completes: [],
  summary: "Shows the busiest clients and keys, live",
  description: "Shows the clients and keys that load the members most, every 2 seconds until Ctrl-C. Without a\n" +
    "terminal, or with -w json, it prints once. A prefix ends in *, and its row leaves out the rows below\n" +
    "it. It needs the role keelson:monitor, or root.",
  examples: ["top", "top --once --limit 30", "top --by address"],
  flags: [
    {
      name: "by",
      kind: "string",
      defaultValue: "user",
      completes: ["user", "address"],
      usage: "what a client is: a user, or each address of a user (user, address)",
    },
    { name: "limit", kind: "uint64", defaultValue: 10n, usage: "rows of each table, at most 100" },
    { name: "once", kind: "bool", usage: "print one measurement, also on a terminal" },
  ],
  run: async (invocation) => (await import("../inspect/top.ts")).top(invocation),
}, {
  name: "clients",
  group: "Cluster",
  argumentsUsage: "[options] [user or address]",
  completes: [],
  summary: "Shows who is connected, and who was refused",
  description: "Lists the client connections of all members with their users, addresses and certificates, and the\n" +
    "connections that were refused in the last hour. With a user or an IP address, lists only those. It needs the\n" +
    "role keelson:monitor, or root.",
  examples: ["clients", "clients kube-apiserver", "clients 10.0.0.7 -w json"],
  flags: [],
  run: async (invocation) => (await import("../inspect/clients.ts")).clients(invocation),
}];

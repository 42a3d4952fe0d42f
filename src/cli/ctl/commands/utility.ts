/** Commands that measure and copy whole clusters. */

import type { Command, Flag } from "../../../terminal/command_line/mod.ts";

const UTILITY = "Utility";

function checkFlags(prefix: string): readonly Flag[] {
  return [
    {
      name: "load",
      kind: "string",
      defaultValue: "s",
      usage: "workload: s(mall), m(edium), l(arge) or xl(arge)",
      completes: ["small", "medium", "large", "xLarge"],
    },
    {
      name: "prefix",
      kind: "string",
      defaultValue: prefix,
      usage: "prefix of the test keys, which are deleted afterwards",
    },
    { name: "auto-compact", kind: "bool", usage: "compact afterwards" },
    { name: "auto-defrag", kind: "bool", usage: "defragment afterwards" },
  ];
}

export const UTILITY_COMMANDS: readonly Command[] = [{
  name: "check",
  group: UTILITY,
  summary: "Checks the cluster's throughput and memory usage",
  examples: ["check perf"],
  subcommands: [{
    name: "datascale",
    argumentsUsage: "[options]",
    completes: [],
    summary: "Writes 10,000 to 3 million keys, and reports their memory usage",
    examples: ["check datascale --load s"],
    description: "Writes 10,000 (s), 100,000 (m), 1 million (l) or 3 million (xl) entries of 1 KiB, and\n" +
      "reports their memory usage on the first of --endpoints.",
    flags: checkFlags("/etcdctl-check-datascale/"),
    run: async (invocation) => (await import("../check.ts")).checkDataScale(invocation),
  }, {
    name: "perf",
    argumentsUsage: "[options]",
    completes: [],
    summary: "Checks that the cluster sustains a write rate for a minute",
    examples: ["check perf --load m"],
    description: "Writes 150 (s), 1,000 (m), 8,000 (l) or 15,000 (xl) entries per second for a minute, and\n" +
      "checks that the cluster keeps up, with no request slower than 0.5 s.",
    flags: checkFlags("/etcdctl-check-perf/"),
    run: async (invocation) => (await import("../check.ts")).checkPerformance(invocation),
  }],
}, {
  name: "make-mirror",
  group: UTILITY,
  argumentsUsage: "[options] <destination>",
  completes: [],
  summary: "Mirrors keys to another cluster continuously",
  examples: ["make-mirror 10.0.1.1:2379 --prefix app/"],
  description: "Copies keys to another cluster, and then every change as it happens, until Ctrl-C. It then\n" +
    "prints the --rev from which to resume.",
  flags: [
    { name: "prefix", kind: "string", usage: "only keys with this prefix", takesBytes: true },
    {
      name: "dest-prefix",
      kind: "string",
      usage: "replace --prefix with this at the destination",
      takesBytes: true,
    },
    { name: "no-dest-prefix", kind: "bool", usage: "strip --prefix at the destination" },
    { name: "rev", kind: "int64", usage: "copy only changes, from this revision on" },
    {
      name: "max-txn-ops",
      kind: "uint64",
      defaultValue: 128n,
      usage: "maximum operations per transaction at the destination",
    },
    {
      name: "dest-cacert",
      kind: "string",
      usage: "CA bundle that verifies the destination",
      completes: "file",
    },
    {
      name: "dest-cert",
      kind: "string",
      usage: "client certificate for the destination",
      completes: "file",
    },
    { name: "dest-key", kind: "string", usage: "private key for --dest-cert", completes: "file" },
    {
      name: "dest-insecure-transport",
      kind: "bool",
      defaultValue: true,
      usage: "connect to the destination without TLS",
    },
    {
      name: "dest-user",
      kind: "string",
      usage: "name[:password] at the destination; prompts for a missing password",
    },
    { name: "dest-password", kind: "string", usage: "password of --dest-user" },
  ],
  run: async (invocation) => (await import("../mirror.ts")).makeMirror(invocation),
}];

/** This command exists only in `keelson`, not in etcdctl. */
export const BENCH: Command = {
  name: "bench",
  group: "Playground",
  argumentsUsage: "[put|get|txn...]",
  completes: [["put", "get", "txn"]],
  summary: "Measures the cluster's throughput and latency",
  examples: ["bench", "bench put --clients 100 --duration 10s --value-size 1024"],
  description: "Writes and reads as fast as the cluster responds, and reports throughput and\n" +
    "latency. Its keys below keelson-bench/ are deleted afterwards.",
  flags: [
    { name: "clients", kind: "int", defaultValue: 50n, usage: "number of concurrent clients" },
    { name: "duration", kind: "duration", defaultValue: 5000, usage: "duration of each of put, get and txn" },
    { name: "value-size", kind: "uint64", defaultValue: 256n, usage: "value size in bytes" },
  ],
  run: async (invocation) => (await import("../bench.ts")).bench(invocation),
};

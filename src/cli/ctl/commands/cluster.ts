/** Declares the commands for membership, member health and database maintenance. */

import type { Command, Flag } from "../../../terminal/command_line/mod.ts";
import { CONSISTENCY } from "../key_flags.ts";

const CLUSTER = "Cluster";

const ALL_MEMBERS: Flag = {
  name: "cluster",
  kind: "bool",
  usage: "use all members of the cluster instead of --endpoints",
};

const PEER_URLS: Flag = {
  name: "peer-urls",
  kind: "string",
  usage: "comma-separated peer URLs of the member",
};

export const DEFRAG: Command = {
  name: "defrag",
  group: CLUSTER,
  completes: [],
  summary: "Defragments the databases of the members in --endpoints",
  examples: ["defrag --cluster"],
  flags: [ALL_MEMBERS],
  run: async (invocation) => (await import("../defrag.ts")).defragmentMembers(invocation),
};

export const SNAPSHOT_SAVE: Command = {
  name: "save",
  argumentsUsage: "<filename>",
  completes: ["file"],
  summary: "Saves a snapshot of a member's database to a file",
  examples: ["snapshot save backup.db"],
  description: "Saves a snapshot of the database of the one member named by --endpoints to a file.\n\n" +
    "The file appears under its name once it is complete, verified by its SHA-256 and\n" +
    "durable; until then it is <filename>.part, which is removed if anything goes wrong.",
  run: async (invocation) => (await import("../snapshot_save.ts")).saveSnapshot(invocation),
};

/** `defrag` and `snapshot` are exported separately, because tools.ts combines them with their offline variants. */
export const CLUSTER_COMMANDS: readonly Command[] = [{
  name: "member",
  group: CLUSTER,
  summary: "Manages the members of the cluster",
  examples: ["member list -w table", "member add d --peer-urls=http://10.0.0.4:2380"],
  subcommands: [{
    name: "add",
    argumentsUsage: "<memberName> [options]",
    completes: [],
    summary: "Adds a member, and prints the settings to start it with",
    examples: ["member add d --peer-urls=http://10.0.0.4:2380 --learner"],
    flags: [PEER_URLS, { name: "learner", kind: "bool", usage: "add it as a non-voting learner" }],
    run: async (invocation) => (await import("../members.ts")).addMember(invocation),
  }, {
    name: "list",
    completes: [],
    summary: "Lists all members",
    examples: ["member list -w table"],
    flags: [CONSISTENCY],
    run: async (invocation) => (await import("../members.ts")).listMembers(invocation),
  }, {
    name: "promote",
    argumentsUsage: "<memberID>",
    completes: ["member"],
    summary: "Promotes a learner to a voting member",
    examples: ["member promote 8e9e05c52164694d"],
    run: async (invocation) => (await import("../members.ts")).promoteMember(invocation),
  }, {
    name: "remove",
    argumentsUsage: "<memberID>",
    completes: ["member"],
    summary: "Removes a member from the cluster",
    examples: ["member remove 8e9e05c52164694d"],
    description: "Removes a member from the cluster, permanently. `keelson` also takes the member's name.",
    run: async (invocation) => (await import("../members.ts")).removeMember(invocation),
  }, {
    name: "update",
    argumentsUsage: "<memberID> [options]",
    completes: ["member"],
    summary: "Changes the peer URLs of a member",
    examples: ["member update 8e9e05c52164694d --peer-urls=http://10.0.0.4:2380"],
    flags: [PEER_URLS],
    run: async (invocation) => (await import("../members.ts")).updateMember(invocation),
  }],
}, {
  name: "endpoint",
  group: CLUSTER,
  summary: "Shows the health, status or hash of endpoints",
  examples: ["endpoint health --cluster"],
  persistentFlags: [ALL_MEMBERS],
  subcommands: [{
    name: "hashkv",
    completes: [],
    summary: "Prints each member's KV history hash, to compare their data",
    examples: ["endpoint hashkv --cluster"],
    flags: [{ name: "rev", kind: "int64", usage: "hash up to this revision" }],
    run: async (invocation) => (await import("../endpoints.ts")).endpointHashKv(invocation),
  }, {
    name: "health",
    completes: [],
    summary: "Checks the health of each endpoint",
    examples: ["endpoint health --cluster"],
    run: async (invocation) => (await import("../endpoints.ts")).endpointHealth(invocation),
  }, {
    name: "status",
    completes: [],
    summary: "Prints version, size, leader and indexes of each member",
    examples: ["endpoint status --cluster -w table"],
    run: async (invocation) => (await import("../endpoints.ts")).endpointStatus(invocation),
  }],
}, {
  name: "alarm",
  group: CLUSTER,
  summary: "Lists and disarms alarms",
  examples: ["alarm list"],
  subcommands: [{
    name: "disarm",
    completes: [],
    summary: "Disarms all alarms",
    examples: ["alarm disarm"],
    run: async (invocation) => (await import("../maintenance.ts")).disarmAlarms(invocation),
  }, {
    name: "list",
    completes: [],
    summary: "Lists all alarms",
    examples: ["alarm list"],
    run: async (invocation) => (await import("../maintenance.ts")).listAlarms(invocation),
  }],
}, {
  name: "move-leader",
  group: CLUSTER,
  argumentsUsage: "<transferee-member-id>",
  completes: ["member"],
  summary: "Transfers leadership to another member",
  examples: ["move-leader 8e9e05c52164694d"],
  run: async (invocation) => (await import("../endpoints.ts")).moveLeader(invocation),
}, {
  name: "downgrade",
  group: CLUSTER,
  summary: "Manages a downgrade of the cluster version",
  examples: ["downgrade validate 3.6"],
  subcommands: [{
    name: "cancel",
    completes: [],
    summary: "Cancels a downgrade",
    examples: ["downgrade cancel"],
    run: async (invocation) => (await import("../maintenance.ts")).downgrade(invocation, "cancel"),
  }, {
    name: "enable",
    argumentsUsage: "<TARGET_VERSION>",
    completes: [],
    summary: "Starts a downgrade",
    examples: ["downgrade enable 3.6"],
    run: async (invocation) => (await import("../maintenance.ts")).downgrade(invocation, "enable"),
  }, {
    name: "validate",
    argumentsUsage: "<TARGET_VERSION>",
    completes: [],
    summary: "Checks whether a downgrade is possible",
    examples: ["downgrade validate 3.6"],
    run: async (invocation) => (await import("../maintenance.ts")).downgrade(invocation, "validate"),
  }],
}];

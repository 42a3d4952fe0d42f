/**
 * `keelson status` shows the health of a cluster. `keelson doctor` also examines this machine.
 *
 * Invariants
 * 1. The commands change nothing, except that `doctor` writes and removes a small file to measure the disk.
 *
 * Read in this order: status, overview; machine, measure, sizing, retained_history, checklist, passed_checks, doctor.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

export const HEALTH_COMMANDS: readonly Command[] = [{
  name: "status",
  group: "Cluster",
  completes: [],
  summary: "Shows the health of the cluster and its members",
  examples: ["status", "status --watch"],
  description: "Shows each member's role, lag and data size, and any problem with its remedy.\n" +
    "If the cluster has an autopilot, also shows its last actions and refusals.\n" +
    "The exit code is 1 if the cluster has no leader, cannot take a put, or has data in conflict,\n" +
    "if its backup belongs to another cluster or has vanished,\n" +
    "or if a member holds back the revocations of its users file until an operator acts.",
  flags: [{ name: "watch", kind: "bool", usage: "refresh every second until Ctrl-C" }],
  run: async (invocation) => (await import("./status.ts")).showStatus(invocation),
}, {
  name: "doctor",
  group: "Cluster",
  completes: [],
  summary: "Diagnoses the cluster and this machine",
  examples: ["doctor", "doctor --data-dir /var/lib/etcd"],
  description: "Checks the cluster (members, versions, quota, memory, alarms, clocks, certificates, disks,\n" +
    "backup, compaction, load) and this machine (disk, open files, ports), and suggests remedies.\n" +
    "The exit code is 1 if there is a problem, and 0 if there are only warnings.",
  flags: [{
    name: "data-dir",
    kind: "string",
    usage: "directory whose disk is tested (default: default.etcd, or the working directory)",
    completes: "file",
  }, { name: "verbose", kind: "bool", usage: "also show the measurements of the checks that members have passed" }],
  run: async (invocation) => (await import("./doctor.ts")).examine(invocation),
}];

/** The demo shows the screen of `status`, whose module is imported on demand. */
export const statusModule = () => import("./status.ts");

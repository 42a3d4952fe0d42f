/**
 * Throwaway clusters: `keelson dev` runs one member for development, and `keelson demo` runs three to try out failures.
 *
 * Invariants
 * 1. No process or file is left behind, however the command ends. Only a file system that cannot remove open files,
 *    such as FAT or Wine's, keeps the directory of a process that was killed.
 *
 * Read in this order: members, demo_data, dev, demo.
 */

import type { Command, Flag } from "../../terminal/command_line/mod.ts";

const GROUP = "Playground";

function portFlag(usage: string): Flag {
  return { name: "port", kind: "int", defaultValue: 2379n, usage };
}

export const PLAYGROUND_COMMANDS: readonly Command[] = [{
  name: "dev",
  group: GROUP,
  completes: [],
  summary: "Runs a throwaway member with sample data, for development",
  examples: ["dev", "dev --port 12379 --empty", "dev --cors https://app.test"],
  flags: [
    portFlag("client port, on loopback"),
    { name: "empty", kind: "bool", usage: "start without sample data" },
    { name: "cors", kind: "strings", defaultValue: [], usage: "origins allowed besides those of localhost (*: all)" },
  ],
  run: async (invocation) => (await import("./dev.ts")).runDev(invocation),
}, {
  name: "demo",
  group: GROUP,
  completes: [],
  summary: "Runs three local members that you can kill and restart",
  examples: ["demo"],
  flags: [portFlag("client port of the first member; the others are at +10 and +20")],
  run: async (invocation) => (await import("./demo.ts")).runDemo(invocation),
}];

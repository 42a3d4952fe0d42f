/**
 * `keelson proto`: the API's definitions, for the code generators of other languages. It connects to no member.
 *
 * Invariants
 * 1. Every path is checked before the first file is written, and no file is changed without --force.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

export const PROTO: Command = {
  name: "proto",
  group: "Utility",
  argumentsUsage: "<directory>",
  completes: ["file"],
  summary: "Writes the API's .proto files",
  examples: ["proto api"],
  description: "Writes the API's .proto files, from which protoc or Buf generates a client in any language.\n" +
    "Creates <directory> if needed, and keeps other files in it.",
  argumentCount: 1,
  flags: [{ name: "force", kind: "bool", usage: "replace files that have other contents" }],
  run: async (invocation) => (await import("./write.ts")).writeProtoFiles(invocation),
};

/**
 * `keelson console`: the console on this machine, for a cluster that a browser cannot reach, such as one that requires
 * client certificates. The page's requests go to the cluster over gRPC, with the command line's credentials.
 *
 * Invariants
 * 1. It listens on loopback only, and serves no API besides the console's.
 * 2. No request is forwarded without a session, and each link opens one session.
 *
 * Read in this order: links, command_prefix, forward, serve.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

export const CONSOLE: Command = {
  name: "console",
  group: "Cluster",
  completes: [],
  summary: "Serves the web console locally, with your credentials",
  examples: [
    "console",
    "console --endpoints=db1:2379 --secret-file=secret",
    "console --cacert=ca.crt --cert=me.crt --key=me.key",
  ],
  description: "Serves the web console on loopback until Ctrl-C, and prints a one-time link to it.\n" +
    "It reaches the cluster as every other command does, so it also works with mTLS.",
  argumentCount: 0,
  flags: [
    { name: "port", kind: "int", usage: "local port (default: a free one)" },
    { name: "read-only", kind: "bool", usage: "reject every change" },
  ],
  run: async (invocation) => (await import("./serve.ts")).serveConsole(invocation),
};

/**
 * etcd's two proxies: `gateway` forwards TCP connections, and `grpc-proxy` forwards RPCs.
 *
 * Knows nothing of the protocols: it reads flags, finds the cluster, and puts the parts of `src/server/proxy` together.
 *
 * Read in this order: flags, process, listen_address, endpoints, gateway; flag_problem, grpc_proxy_security, operations,
 * endpoint_sync, grpc_proxy.
 */

import type { Command } from "../../terminal/command_line/mod.ts";
import { GATEWAY_FLAGS, GRPC_PROXY_FLAGS } from "./flags.ts";

const GROUP = "Proxy";
const GATEWAY_EXAMPLE = "gateway start --endpoints=10.0.0.1:2379,10.0.0.2:2379";
const GRPC_PROXY_EXAMPLE = "grpc-proxy start --endpoints=10.0.0.1:2379,10.0.0.2:2379";

export const PROXY_COMMANDS: readonly Command[] = [{
  name: "gateway",
  group: GROUP,
  summary: "Runs a TCP gateway in front of a cluster",
  examples: [GATEWAY_EXAMPLE],
  subcommands: [{
    name: "start",
    completes: [],
    summary: "Forwards TCP connections to the members, so that clients need only one address",
    examples: [GATEWAY_EXAMPLE],
    flags: GATEWAY_FLAGS,
    run: async (invocation) => (await import("./gateway.ts")).runGateway(invocation),
  }],
}, {
  name: "grpc-proxy",
  group: GROUP,
  summary: "Runs a caching gRPC proxy in front of a cluster",
  examples: [GRPC_PROXY_EXAMPLE],
  subcommands: [{
    name: "start",
    completes: [],
    summary: "Proxies the gRPC API, coalescing identical watches and caching serializable reads",
    examples: [GRPC_PROXY_EXAMPLE],
    flags: GRPC_PROXY_FLAGS,
    run: async (invocation) => (await import("./grpc_proxy.ts")).runGrpcProxy(invocation),
  }],
}];

/** Returns the proxies' command tree, which lacks the global client flags, or undefined if `name` is not a proxy. */
export function findProxy(program: string, name: string): Command | undefined {
  if (!PROXY_COMMANDS.some((command) => command.name === name)) return undefined;
  const root = program === "etcd" ? "etcd" : "keelson";
  return { name: root, summary: "etcd in one executable", subcommands: PROXY_COMMANDS, isServer: true };
}

/** `gateway start` runs a TCP gateway that forwards connections to the members. */

import type { Logger } from "../../io/log.ts";
import { descriptorLimit, systemClock, systemNetwork } from "../../io/system/mod.ts";
import { type ServiceEndpoint, TcpGateway } from "../../server/proxy/tcp/mod.ts";
import type { FlagValues, Invocation } from "../../terminal/command_line/mod.ts";
import { connectionsFor, type RunningServer } from "../../server/mod.ts";
import { discoverMembers, loopProblem } from "./endpoints.ts";
import { addressOf, listenProblem, withoutScheme } from "./listen_address.ts";
import { runProxy } from "./process.ts";

export function runGateway({ flags, console }: Invocation): Promise<number> {
  return runProxy(console, "info", (log) => startGateway(flags, log));
}

async function startGateway(flags: FlagValues, log: Logger): Promise<RunningServer> {
  const listenText = flags.string("listen-addr");
  const discovered = await discoverMembers(flags, "trusted-ca-file", log);
  const endpoints = discovered.length > 0 ? discovered : flags.strings("endpoints").map(endpointOf);
  if (endpoints.length === 0) throw new Error("no endpoints found");
  const listenAt = addressOf(listenText);
  if (listenAt === undefined) throw new Error(`failed to validate listen address: ${listenText}`);
  const loop = await loopProblem(listenAt, listenText, endpoints);
  if (loop !== undefined) throw new Error(loop);
  const gateway = await TcpGateway.start({
    network: systemNetwork,
    clock: systemClock,
    log,
    listenAt,
    endpoints,
    retryDelayMs: flags.duration("retry-delay") || DEFAULT_RETRY_DELAY_MS,
    // Each forwarded connection takes two file descriptors: one to the client, and one to a member.
    connectionsMax: Math.floor(connectionsFor(descriptorLimit()) / 2),
    random: Math.random,
  }).catch((error) => Promise.reject(new Error(listenProblem(listenText, error))));
  return { stop: () => Promise.resolve(gateway.stop()), failure: new Promise<never>(() => {}) };
}

/** As in etcd, this delay applies if --retry-delay is 0. */
const DEFAULT_RETRY_DELAY_MS = 5 * 60_000;

function endpointOf(text: string): ServiceEndpoint {
  const address = addressOf(withoutScheme(text));
  if (address === undefined) throw new Error(`error parsing endpoint ${JSON.stringify(text)}: it has to be host:port`);
  return { ...address, priority: 0, weight: 0 };
}

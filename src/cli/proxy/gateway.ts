/** `gateway start` runs a TCP gateway that forwards connections to the members. */

import { descriptorLimit, systemClock, systemNetwork } from "../../io/system/mod.ts";
import { type ServiceEndpoint, TcpGateway } from "../../server/proxy/tcp/mod.ts";
import { type Console, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { connectionsFor, runUntilEnd, tellReady } from "../../server/mod.ts";
import { discoverMembers, loopProblem } from "./endpoints.ts";
import { addressOf, listenProblem, withoutScheme } from "./listen_address.ts";
import { logFaults, openProxyLog } from "./log.ts";

export async function runGateway({ flags, console }: Invocation): Promise<number> {
  const listenText = flags.string("listen-addr");
  const log = openProxyLog(console, "info");
  try {
    const discovered = await discoverMembers(flags, "trusted-ca-file", log);
    const endpoints = discovered.length > 0 ? discovered : flags.strings("endpoints").map(endpointOf);
    if (endpoints.length === 0) return refuse(console, "no endpoints found");
    const listenAt = addressOf(listenText);
    if (listenAt === undefined) return refuse(console, `failed to validate listen address: ${listenText}`);
    const loop = await loopProblem(listenAt, listenText, endpoints);
    if (loop !== undefined) return refuse(console, loop);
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
    const running = { stop: () => Promise.resolve(gateway.stop()), failure: new Promise<never>(() => {}) };
    logFaults(log);
    const end = runUntilEnd(running, log);
    await tellReady(log);
    return await end;
  } catch (error) {
    return refuse(console, (error as Error).message);
  }
}

/** As in etcd, this delay applies if --retry-delay is 0. */
const DEFAULT_RETRY_DELAY_MS = 5 * 60_000;

function endpointOf(text: string): ServiceEndpoint {
  const address = addressOf(withoutScheme(text));
  if (address === undefined) throw new Error(`error parsing endpoint ${JSON.stringify(text)}: it has to be host:port`);
  return { ...address, priority: 0, weight: 0 };
}

/** Prints an error as a plain line, as etcd's gateway does, and returns the exit code. */
function refuse(console: Console, text: string): number {
  console.error(`${text}\n`);
  return ExitCode.ERROR;
}

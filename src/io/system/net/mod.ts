/**
 * The real network. It uses `Bun.listen` on Bun, and node:net elsewhere. Bun has node:net too, but its streams add work
 * to every read and write: with 10,000 watchers at 200 puts/s, `Bun.listen` costs a fifth less.
 *
 * Read: address, limits; node_net, node_stream, node_tls; bun_net, bun_accepted, bun_detached, bun_options, bun_dial_limit,
 * bun_stream, bun_tls, bun_tls_settings, client_hello, tls_chain, tls_alert.
 */

import process from "node:process";
import type { Network } from "../../net.ts";
import { bunNetwork } from "./bun_net.ts";
import { nodeNetwork } from "./node_net.ts";

export const systemNetwork: Network = "Bun" in globalThis ? bunNetwork : nodeNetwork;

/** Whether an accepted connection can be passed to another thread. See `StreamAcceptor.passOn`. */
export const CAN_PASS_CONNECTIONS: boolean = "Bun" in globalThis && process.platform === "linux";

export { adoptConnection } from "./bun_accepted.ts";
export { interruptConnection } from "./bun_detached.ts";
export { loadSocketOptions } from "./bun_options.ts";
export { bunNetwork, nodeNetwork };

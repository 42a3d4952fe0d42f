/**
 * Random programs of the public client, beside a cluster on the simulated operating system. They open, use and close every
 * kind of handle at any moment, over gRPC and over Connect, through faults, compactions and expired tokens. They are judged
 * by the client's four rules (src/client/mod.ts), and each observer must end equal to the store. Each synced state of a call
 * of Observe must equal it too. Some programs have only the URL of a load balancer. In an outage of one member, failover must
 * also meet the time limits of docs/client.md. A handle that has begun must outlast a token function that misbehaves.
 *
 * It knows nothing of what members do inside: the other worlds judge that.
 *
 * Read: stage, life, program, actions, fetch; then balancer, outage, service, token_source.
 */

import { withDeploymentLimits } from "../deployment/limits.ts";
import { loadProduct, type SourceChange } from "../os/mod.ts";

/** `change` is applied to the sources first. The real process can load no other simulation afterwards. */
export function loadPrograms(change: SourceChange): typeof import("./life.ts") {
  loadProduct((text, file) => withDeploymentLimits(change(text, file), file));
  return require("./life.ts");
}

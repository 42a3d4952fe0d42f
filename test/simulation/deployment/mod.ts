/**
 * Whole deployments: self-managing members, their archivers, tenants and an operator, as the product's own command lines on
 * the simulated operating system. It is judged from outside, by responses, by `status` and by the bytes on its disks, so it
 * survives a redesign of what it tests.
 *
 * It knows nothing of Raft: `../world` watches that from inside, in one history.
 *
 * A deployment is about a thousandth of its real size. A new absolute size in `src` therefore needs a line in
 * `limits.ts`. A process's simulated memory is a constant plus what its MVCC store reports, so only drills notice other
 * memory that grows. Outside trials, deployments have no TLS, users, compression or front threads, and their members
 * all use `--cluster-peers`. Their object store replaces the S3 client.
 *
 * Read: setup, life, violation, episode, exemptions, errors, ledger, judge, operator; then site, machine, dns_cache, clients, procedures, events/ and
 * trials/.
 */

import { loadProduct, type SourceChange } from "../os/mod.ts";
import { withDeploymentLimits } from "./limits.ts";

export { type Feature, FEATURES } from "./setup.ts";

/** `change` is applied to the sources first. The real process can load no other simulation afterwards. */
export function loadDeployments(change: SourceChange = (text) => text): typeof import("./life.ts") {
  loadProduct((text, file) => withDeploymentLimits(change(text, file), file));
  return require("./life.ts");
}

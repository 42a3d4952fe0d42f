/**
 * etcd's JWT is valid at one auth revision. After a restore, the cluster can reach that revision again with different
 * users and passwords. So Keelson's tokens are also bound to the cluster's incarnation, an identity that changes with a
 * restore.
 *
 * A cluster that etcd founded has none of the random marks that identify an incarnation
 * (cluster/membership/incarnation.ts). Its restore is detected by the cluster ID, which a restore changes by default.
 */
import { type Incarnation, isIncarnation, isSameIncarnation } from "../../cluster/membership/mod.ts";
import type { TokenClaims } from "../../io/tokens.ts";

/** Returns the JWT claim that binds a token to this cluster (frozen). */
export function bindingOf({ clusterId, marks }: Incarnation): object {
  return { clusterId, marks };
}

/** Whether the token is for this incarnation. True for a token without a binding, such as those of etcd. */
export function isBoundTo(incarnation: Incarnation, { binding }: TokenClaims): boolean {
  if (binding === undefined) return true;
  const { clusterId, marks } = binding as Partial<Incarnation>;
  const issuer = { clusterId, marks, ancestors: [] };
  return isIncarnation(issuer) && isSameIncarnation(issuer, incarnation);
}

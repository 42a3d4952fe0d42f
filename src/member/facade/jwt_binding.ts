/**
 * etcd's JWT is valid at one auth revision. After a restore, the cluster can reach that revision again with different
 * users and passwords. So Keelson's tokens are also bound to the cluster's incarnation, an identity that changes with a
 * restore.
 *
 * Limit: members that etcd founded, or that joined by `member add`, know none of the random marks that identify an
 * incarnation (cluster/membership/incarnation.ts). They detect a restore only by the cluster ID.
 */
import { base64, EMPTY_BYTES } from "../../base/bytes.ts";
import { type Incarnation, isIncarnation, isSameIncarnation } from "../../cluster/membership/mod.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { TokenClaims } from "../../io/tokens.ts";
import type { Common } from "../common/mod.ts";

/** Bytes of the digest of a password's hash. That hash is salted, so the digest does not help to guess the password. */
const DIGEST_SIZE = 9;

export interface JwtBindingParts extends Pick<Common, "replica"> {
  readonly crypto: Crypto;
  readonly history: () => Incarnation;
}

/**
 * Returns the JWT claim that binds a token to this cluster (frozen). Only 0.7.0 reads `password`, and refuses a claim
 * without one. Members can differ in it, because etcd 3.4 salted a password on each of them.
 */
export function bindingOf({ crypto, replica, history }: JwtBindingParts, username: string): object {
  const { clusterId, marks } = history();
  const hash = replica.keyspace.auth.user(username)?.password ?? EMPTY_BYTES;
  return { clusterId, marks, password: base64(crypto.sha256(hash).subarray(0, DIGEST_SIZE)) };
}

/** Whether the token is for this incarnation. True for tokens of etcd and of releases before 0.7.0. */
export function isBoundTo(incarnation: Incarnation, { binding }: TokenClaims): boolean {
  if (binding === undefined) return true;
  const { clusterId, marks } = binding as Partial<Incarnation>;
  const issuer = { clusterId, marks, ancestors: [] };
  return isIncarnation(issuer) && isSameIncarnation(issuer, incarnation);
}

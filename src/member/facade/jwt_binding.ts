/**
 * etcd's JWT is valid at one auth revision. After a restore, the cluster can reach that revision again with different
 * users and passwords. So Keelson's tokens are also bound to the user's password and to the cluster's incarnation, an
 * identity that changes with a restore.
 *
 * Limit: members that etcd founded, or that joined by `member add`, know none of the random marks that identify an
 * incarnation (cluster/membership/incarnation.ts). They detect a restore only by the cluster ID.
 */
import { base64, EMPTY_BYTES } from "../../base/bytes.ts";
import { type Incarnation, isIncarnation, isSameIncarnation } from "../../cluster/membership/mod.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { TokenClaims } from "../../io/tokens.ts";
import type { Core } from "../core/mod.ts";

/** Bytes of the digest of a password's hash. That hash is salted, so the digest does not help to guess the password. */
const DIGEST_SIZE = 9;

export interface JwtBindingParts extends Pick<Core, "replica"> {
  readonly crypto: Crypto;
  readonly history: () => Incarnation;
}

/** Returns the JWT claim that binds a token to this cluster and to the user's password (frozen). */
export function bindingOf(parts: JwtBindingParts, username: string): object {
  const { clusterId, marks } = parts.history();
  return { clusterId, marks, password: passwordDigestOf(parts, username) };
}

/**
 * Whether the token is for this cluster and the user's current password. True for tokens of etcd and earlier releases.
 */
export function isBoundHere(parts: JwtBindingParts, { username, binding }: TokenClaims): boolean {
  if (binding === undefined) return true;
  const { password, ...cluster } = binding as Readonly<Record<string, unknown>>, issuer = { ...cluster, ancestors: [] };
  return isIncarnation(issuer) && isSameIncarnation(issuer, parts.history()) &&
    password === passwordDigestOf(parts, username);
}

function passwordDigestOf({ crypto, replica }: JwtBindingParts, username: string): string {
  const hash = replica.keyspace.auth.user(username)?.password ?? EMPTY_BYTES;
  return base64(crypto.sha256(hash).subarray(0, DIGEST_SIZE));
}

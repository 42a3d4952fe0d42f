/**
 * Chooses the tenant that a lease counts for, since a grant names no key. Of the tenants that the caller may write, it is the
 * one that the fewest callers share, so that a common folder does not pay for a team. The connection's tenant decides a tie.
 *
 * The auth store tells how many users share a tenant, but a group is one user whatever its size. So the size of a group is
 * learned from grants: it is the number of combinations of groups in which it has appeared. Everyone's group appears with
 * every team's, so it is the largest as soon as two teams have asked for a lease.
 */
import { equalBytes, latin1 } from "../../base/bytes.ts";
import type { KeySpan } from "../../state/auth/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { type Caller, clientNameOf, usersOf } from "../core/mod.ts";
import type { Directory } from "./directory.ts";
import { spanReachesInto } from "./ranges.ts";

/** Of one group. Groups that reach it count as equally large. */
const COMBINATIONS_MAX = 1024;

export class Grantors {
  readonly #keyspace: Keyspace;
  /** The auth revision that both maps describe. */
  #revision = 0;
  /** By a tenant's prefix in Latin-1. Only tenants in which a permission begins are asked about. */
  readonly #writerCounts = new Map<string, number>();
  /** By a group's user. */
  readonly #combinations = new Map<string, Set<string>>();

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** `usual`: the prefix of the connection's tenant. */
  prefixOf(directory: Directory, caller: Caller, usual: Uint8Array | undefined): Uint8Array | undefined {
    const { auth } = this.#keyspace, users = usersOf(caller);
    if (typeof users === "string") return undefined;
    if (this.#revision !== auth.revision) {
      this.#revision = auth.revision;
      this.#writerCounts.clear();
      this.#combinations.clear();
    }
    const combination = caller.proof === "oidc" ? clientNameOf(caller) : undefined;
    let best: Uint8Array | undefined, bestSize = Infinity;
    for (const user of users) {
      const size = combination === undefined ? 1 : this.#sizeWith(user.username, combination);
      const spans = auth.permittedKeys(user, "write");
      const prefix = typeof spans === "string" ? undefined : this.#leastShared(directory, spans, usual);
      if (prefix === undefined || size > bestSize) continue;
      if (size < bestSize || prefix === usual) [best, bestSize] = [prefix, size];
    }
    return best;
  }

  #sizeWith(group: string, combination: string): number {
    const seen = this.#combinations.get(group) ?? new Set();
    this.#combinations.set(group, seen);
    if (seen.size < COMBINATIONS_MAX) seen.add(combination);
    return seen.size;
  }

  /** Of one user's tenants. Returns `usual` itself if that is the one, as it is where a permission spans several tenants. */
  #leastShared(directory: Directory, spans: readonly KeySpan[], usual: Uint8Array | undefined): Uint8Array | undefined {
    let choices = spans.flatMap(({ start }) => directory.find(start)?.tenantPrefix(start) ?? []);
    if (usual !== undefined && spans.some((span) => spanReachesInto(span, usual))) {
      choices = choices.some((prefix) => equalBytes(prefix, usual)) ? [usual, ...choices] : [usual];
    }
    if (choices.length === 0) return undefined;
    return choices.reduce((best, one) =>
      equalBytes(one, best) || this.#writerCount(best) <= this.#writerCount(one) ? best : one
    );
  }

  /** How many users may write some key with the prefix. */
  #writerCount(prefix: Uint8Array): number {
    const { auth } = this.#keyspace, id = latin1(prefix);
    const count = this.#writerCounts.get(id) ?? auth.userNames().filter((username) => {
      const spans = auth.permittedKeys({ username, authRevision: auth.revision }, "write");
      return typeof spans !== "string" && spans.some((span) => spanReachesInto(span, prefix));
    }).length;
    this.#writerCounts.set(id, count);
    return count;
  }
}

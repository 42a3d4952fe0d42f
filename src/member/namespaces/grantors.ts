/**
 * Finds what a lease counts for when it is granted, since a grant names no key. That follows from the caller's permissions:
 * a caller with one tenant is charged to it, and one with several to an account of its own (`lease_owners.ts`).
 */
import { equalBytes } from "../../base/bytes.ts";
import type { AuthStore, KeySpan } from "../../state/auth/mod.ts";
import { type Caller, clientNameOf, usersOf } from "../core/mod.ts";
import type { Directory } from "./directory.ts";
import type { Namespace } from "./namespace.ts";
import { spanReachesInto } from "./ranges.ts";

export interface SeveralTenants {
  /** The same for all callers that act as the same users. */
  readonly name: string;
  /** The largest limit on leases that one of the tenants has; 0 if none has one. */
  readonly leasesMax: number;
}

/** The tenants in which write permissions begin. */
interface Homes {
  /** The prefix of one of them. */
  readonly prefix: Uint8Array | undefined;
  readonly areSeveral: boolean;
  readonly leasesMax: number;
}

const NO_HOMES: Homes = { prefix: undefined, areSeveral: false, leasesMax: 0 };

export class Grantors {
  /** By a user's spans, which are replaced when its permissions change, as the list of namespaces is when one does. */
  readonly #known = new WeakMap<readonly KeySpan[], { namespaces: readonly Namespace[]; homes: Homes }>();

  /** A tenant's prefix, if the caller has only that one. `usual` is the prefix of the connection's tenant. */
  find(
    auth: AuthStore,
    directory: Directory,
    caller: Caller,
    usual: Uint8Array | undefined,
  ): Uint8Array | SeveralTenants | undefined {
    const users = usersOf(caller);
    if (typeof users === "string") return undefined;
    const lists = users.map((user) => auth.permittedKeys(user, "write")).filter((spans) => typeof spans !== "string");
    const { prefix, areSeveral, leasesMax } = lists.map((spans) => this.#homesOf(directory, spans))
      .reduce(unite, NO_HOMES);
    if (areSeveral) return { name: clientNameOf(caller), leasesMax };
    // Root, or a permission that spans tenants, names none of them. The requests of the connection do.
    const isUsualWritable = usual !== undefined && lists.flat().some((span) => spanReachesInto(span, usual));
    return isUsualWritable ? usual : prefix;
  }

  #homesOf(directory: Directory, spans: readonly KeySpan[]): Homes {
    const { namespaces } = directory, known = this.#known.get(spans);
    if (known?.namespaces === namespaces) return known.homes;
    const homes = spans.map(({ start }) => homeAt(directory, start)).reduce(unite, NO_HOMES);
    this.#known.set(spans, { namespaces, homes });
    return homes;
  }
}

function homeAt(directory: Directory, key: Uint8Array): Homes {
  const namespace = directory.find(key);
  if (namespace === undefined) return NO_HOMES;
  return { prefix: namespace.tenantPrefix(key), areSeveral: false, leasesMax: namespace.find(key).limits.leases };
}

function unite(a: Homes, b: Homes): Homes {
  if (a.prefix === undefined || b.prefix === undefined) return a.prefix === undefined ? b : a;
  return {
    prefix: a.prefix,
    areSeveral: a.areSeveral || b.areSeveral || !equalBytes(a.prefix, b.prefix),
    leasesMax: Math.max(a.leasesMax, b.leasesMax),
  };
}

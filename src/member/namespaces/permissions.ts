/** The permission checks that namespaces need. */
import { isPermittedSoFar, leaseAccess } from "../../state/apply/mod.ts";
import type { AuthError, KeySpan, Requester } from "../../state/auth/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import {
  type Caller,
  checkPrivilege,
  isRestricted,
  optionsOf,
  permittedSpans,
  type WaitingCall,
} from "../common/mod.ts";

export type AccessKind = "read" | "write";

export class Permissions {
  readonly #keyspace: Keyspace;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** Whether the caller may access a range. It is false for guests, who have their own limits and use no tenant's. */
  may(caller: Caller, kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (!isRestricted(this.#keyspace.auth, caller)) return true;
    if (caller.refusal !== undefined) return false;
    const requester = caller.identify((user) => this.#permits(user, kind, key, rangeEnd));
    return typeof requester !== "string" && this.#permits(requester, kind, key, rangeEnd);
  }

  /** Whether the caller may attach a key to a lease. Only the first batch of the lease's keys is checked. */
  mayAttach(caller: Caller, id: bigint): boolean {
    if (!isRestricted(this.#keyspace.auth, caller)) return true;
    const permits = (user: Requester): boolean => isPermittedSoFar(leaseAccess(this.#keyspace, user, id));
    const requester = caller.identify(permits);
    return typeof requester !== "string" && permits(requester);
  }

  checkAdmin(caller: Caller): AuthError | undefined {
    return checkPrivilege(this.#keyspace.auth, caller, "admin");
  }

  /** Whether the caller may see the usage of every tenant, whichever keys it may read. */
  mayMonitor(caller: Caller): boolean {
    return checkPrivilege(this.#keyspace.auth, caller, "monitor") === undefined;
  }

  /** Whether root has marked the call as a repair (MAINTENANCE_METADATA), which most namespace limits exempt. */
  isMaintenance(caller: Caller, { metadata }: WaitingCall): boolean {
    return metadata !== undefined && optionsOf(metadata).wantsMaintenance && this.checkAdmin(caller) === undefined;
  }

  spansOf(caller: Caller, kind: AccessKind): readonly KeySpan[] {
    const spans = permittedSpans(this.#keyspace.auth, caller, kind);
    return typeof spans === "string" ? [] : spans;
  }

  #permits(requester: Requester, kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const { auth } = this.#keyspace;
    const denied = kind === "read"
      ? auth.checkRead(requester, key, rangeEnd)
      : auth.checkWrite(requester, key, rangeEnd);
    return denied === undefined;
  }
}

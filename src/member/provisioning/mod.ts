/**
 * Brings users and roles to a declared state, and enables authentication for the first time. It proposes the entries
 * that an administrator's commands would, so members that are etcd apply them too.
 *
 * It knows nothing of files or flags.
 *
 * Invariants
 * 1. Every step is derived from the replicated state and from this member's ledger, so a member can continue after a
 *    crash, and several can work at once.
 * 2. Nothing is proposed for what is already as declared, and no grant that the ledger lists as applied is repeated.
 * 3. A grant is in the ledger before it is proposed, and only grants in the ledger are revoked.
 * 4. No user or role is deleted, and the last administrator who can log in keeps the role root and its password.
 * 5. A member without a ledger begins with the items that its peers have applied.
 *
 * Read: declarations, grants, ledger, revocations, missing_items, prefix_doubts, provisioner.
 */

export type { Declarations, DeclaredPermission, DeclaredRole } from "./declarations.ts";
export type { UndeclaredGrant } from "./grants.ts";
export { byId, EMPTY_LEDGER, type Item, type Ledger, LEDGER_PATH, type LedgerStore } from "./ledger.ts";
export { Provisioner, type ProvisioningReport } from "./provisioner.ts";
export { droppedGrants } from "./revocations.ts";

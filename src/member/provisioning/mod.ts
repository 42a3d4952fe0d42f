/**
 * Brings users and roles to a declared state, and enables authentication for the first time. It proposes the entries
 * that an administrator's commands would, so members that are etcd apply them too.
 *
 * It knows nothing of files or flags.
 *
 * Invariants
 * 1. It keeps no state but a cache of hashes. Every step is derived from the replicated state, so any member can
 *    continue after a crash, and several can work at once.
 * 2. Nothing is proposed for what is already as declared.
 * 3. Undeclared users, roles, grants and passwords are left as they are.
 *
 * Read: declarations, grants, prefix_doubts, provisioner.
 */

export type { Declarations, DeclaredPermission, DeclaredRole } from "./declarations.ts";
export type { UndeclaredGrant } from "./grants.ts";
export { Provisioner, type ProvisioningReport } from "./provisioner.ts";

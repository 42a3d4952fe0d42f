/**
 * Brings users and roles to a declared state, and enables authentication for the first time. It proposes the entries
 * that an administrator's commands would, so members that are etcd apply them too.
 *
 * It knows nothing of files or flags.
 *
 * Invariants
 * 1. Every step is derived from the replicated state, which includes the ledger. So a member can continue after a crash
 *    or another's, and several can work at once.
 * 2. Nothing is proposed for what is already as declared, and no grant that the ledger lists as applied is repeated.
 * 3. A grant is in the ledger before it is proposed, and only grants in the ledger are revoked.
 * 4. No role is deleted, and no user but that of an OIDC person. The last administrator who can log in keeps the role
 *    root and its password.
 * 5. The cluster follows one version of the declarations. A member whose copy is not followed changes nothing.
 * 6. A version with a doubtful new prefix is refused whole.
 * 7. An earlier version or password gives access back only as an edit that a member has seen.
 *
 * Read: declarations, grants, ledger, revocations, missing_items, prefix_doubts, auth_changes, record_role,
 * replaced_passwords, reconciler, users_record, standing, provisioner. revoked_certificates keeps another record in
 * the same way.
 */

export { type ChangeAudit, ChangeError } from "./auth_changes.ts";
export type { Declarations, DeclaredPermission, DeclaredRole } from "./declarations.ts";
export { byId, EMPTY_LEDGER, type Item, type Ledger } from "./ledger.ts";
export {
  COPY_PATH,
  type CopyStore,
  LEDGER_PATH,
  type LocalLedger,
  type Plan,
  Provisioner,
  type Review,
} from "./provisioner.ts";
export type { ProvisioningReport } from "./reconciler.ts";
export { isRevocation, REVOCATIONS_ROLE, RevokedCertificates } from "./revoked_certificates.ts";
export type { Copy, Standing } from "./standing.ts";
export { USERS_RECORD_ROLE } from "./users_record.ts";

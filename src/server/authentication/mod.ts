/**
 * Enables authentication before the first request is served, and provisions the users and roles of `--auth-users-file`.
 *
 * It reads files and variables, and decides when the member's `Provisioner` runs. It knows nothing of Raft log entries.
 *
 * Invariants
 * 1. A member with a root credential serves no client of a new cluster before authentication is enabled.
 * 2. A cluster that has held a key gets authentication only by adopting `--secret-file`, and never after it was
 *    disabled.
 * 3. An invalid file changes nothing. Nor does one that seems half-saved, and a rescue file revokes nothing.
 * 4. Only the settings and the replicated state decide whether a member may serve without authentication.
 * 5. After a restore, a member serves no client before it has tried to revoke what has since left the file.
 *
 * Read: text_files, users_format, users_worker, users_file, ledger_file, copy_file, users_review, root_credential,
 * protection, open_access, setup, metrics.
 */

export { usersFileMetrics } from "./metrics.ts";
export { missingCredentialProblem, openAddressProblem } from "./open_access.ts";
export { AuthenticationSetup } from "./setup.ts";

/**
 * Access control's state: users, roles with their permissions, whether authentication is enabled, and the revision that
 * every change raises. A pure map, changed by one operation of the log at a time, whose saved form is etcd's to the
 * byte.
 *
 * It knows nothing of hashing, individual tokens, calls, the log, or the keys that permissions are about.
 *
 * Invariants
 * 1. An operation that is refused changes nothing, not even the revision.
 * 2. `records` returns what etcd 3.7 would hold after the same operations, plus the index of the last logout. A
 *    restored record that has not changed keeps its original bytes.
 * 3. Names are ordered by their bytes, permissions by key; permissions of one key are ordered as Go's sort leaves them.
 * 4. A user's permissions are derived from users and roles alone, and derived again after a change of that user or of
 *    one of its roles.
 *
 * Read: errors, permission, go_sort, record, buckets, key_ranges, backward_ranges, password, rights, store.
 *
 * Differences from etcd:
 * - A `--no-password` user's password is not written to the WAL; etcd writes it in clear text.
 * - A watch ends when its user's stored hash changes. Setting an unchanged password keeps the hash, unless an etcd
 *   member handles that request or `--bcrypt-cost` has changed.
 */
export { type AuthError, AuthRecordError } from "./errors.ts";
export type { KeySpan } from "../../base/key_spans.ts";
export { endOf, failsToReduce, type Permission, PermissionType } from "./permission.ts";
export { NAME_SIZE_MAX, type User } from "./record.ts";
export { type AuthRecords, AuthStore, NO_USER, type Requester, ROOT } from "./store.ts";

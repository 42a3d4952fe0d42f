/**
 * The replicated state machine: a committed entry goes in, an outcome comes out, and the keyspace has changed. Every
 * member that applies the same entries in the same order holds the same state, byte for byte.
 *
 * It knows nothing of raft, calls, or of time beyond the `nowMs` it is given for expiries.
 *
 * Invariants
 * 1. Whether an operation succeeds depends on the state and the operation alone.
 * 2. An operation that fails changes nothing: everything that can fail is checked before the first write. The exception
 *    is "no_space" from the quota: the operation is executed, since members with more space execute it.
 * 3. Long operations run in steps; between two steps of one operation no other operation and no read of the current
 *    revision runs.
 * 4. A response is built only when a caller here waits for it, and building it never changes the state.
 *
 * 5. Every entry has an outcome, and a malformed or invalid request changes nothing. So neither a client nor another
 *    member can permanently stop a member with an entry.
 *
 * Read: limits, outcome, message, request, decoded_write, cost, gates, txn_search, access, operations, values, txn_writes, txn (txn_path,
 * txn_compare, txn_execution), response, login_fields, auth, cluster, applier, validation, old_requests.
 *
 * A WAL with v2 requests is accepted if etcd 3.6 would accept it. (etcd 3.7 crashes on all v2 requests except those for
 * member attributes and the cluster version.) A WAL with a plain-text password, from etcd before 3.5, is refused.
 */
export * from "./outcome.ts";
export {
  checkConfChange,
  checkProposal,
  type Objection,
  objectionToDeleteRange,
  objectionToPut,
  objectionToRange,
  objectionToTxn,
  validateTxn,
} from "./validation.ts";
export { estimateApplyMs, operationCount, putCost, txnCost } from "./cost.ts";
export { type AppliedConfChange, applyConfChange, publisherOf, readConfChange } from "./cluster.ts";
export { Applier, TXN_TURN_SIZE_MAX } from "./applier.ts";
export { OldRequestError, refuseOldRequest } from "./old_requests.ts";
export { decodeMessage, TextError } from "./message.ts";
export { decodeTxn, isAuthOperation, isBarrier, oldestRevisionRead, readEntry } from "./request.ts";
export { takeKeptWrite } from "./decoded_write.ts";
export { finishRange } from "./operations.ts";
export { expectedRows } from "./values.ts";
export { DeferredCopy } from "../mvcc/mod.ts";
export { isReadOnly, isSerializable, readTxn } from "./txn.ts";
export { type FoundRange, rangeBody, type SmallRange, writeSmallRange } from "./response.ts";
export { checkAccess, isPermittedSoFar, leaseAccess, mayPropose } from "./access.ts";
export { RESPONSE_COPY_SIZE_MAX, TXN_STEP_OPERATIONS } from "./limits.ts";
export type { AppliedLogin, TokenListener } from "./auth.ts";
export { type LoginFields, withLoginFields } from "./login_fields.ts";

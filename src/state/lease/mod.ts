/**
 * The lessor: leases, the keys attached to them, and on the primary their expiry. The lessor only reports a lease that
 * has expired. The caller proposes its revocation, so that every member revokes it at the same log index.
 *
 * It knows nothing of raft, of the store whose keys are attached, of clocks (`now` is always an argument, in monotonic
 * milliseconds) or of callers that wait. Replicated changes depend on their arguments alone, so they are the same on
 * every member.
 *
 * Invariants
 * 1. Grants, revocations, attachments and checkpoints are replicated and do not depend on `now`; expiries are the
 *    primary's own and are never replicated.
 * 2. A key is attached to at most one lease, and only to one that exists.
 * 3. A revoked lease leaves nothing behind: no key, no deadline, no slot.
 * 4. Only a primary expires or renews; a lease past its expiry is never renewed.
 * 5. Keys are revoked in the order of their bytes, the same on every member.
 *
 * 6. No call takes long, however many leases or keys there are. Work that grows with their number is done in steps.
 *
 * Read: lease, record, snapshot, sorted_leases, id_order, table, attachments, schedule, promotion, revocation, listing,
 * lessor.
 */
export { LEASE_TTL_MAX, type Renewer } from "./lease.ts";
export { LEASE_CHECKPOINTS_MAX, LEASE_EXPIRED_MAX, type LeaseStatus, Lessor, type LessorOptions } from "./lessor.ts";
export { decodeLease, type LeaseRecord, writeLease } from "./record.ts";
export { LeaseListing } from "./listing.ts";
export { type LeaseCheckpoint } from "./schedule.ts";
export { type LeaseSnapshot } from "./snapshot.ts";
export { SortedLeases } from "./sorted_leases.ts";

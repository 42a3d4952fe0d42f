/**
 * Corruption detection and self-repair: hashes of the state, their comparison between members, the scrub of the database
 * file, quarantine and rebuild.
 *
 * It knows nothing of how requests reach a peer.
 *
 * Invariants:
 *  1. Members that started from different states exchange no Raft messages.
 *  2. A member's data is replaced only if it once matched that of a quorum of other members, and differs from it now; or
 *     by data with the same checksums, if its own cannot be read; or by that of a quorum, if an entry could not be applied.
 *  3. A quarantine ends only by a comparison with other members, or when the values that were lost can be read or are gone,
 *     and never while the state is broken.
 *  4. A database that was found to differ is kept until an operator deletes it.
 *
 * Read: kv_hash, state_hash, position, corruption, majority, lineage (json_file), first_contact, agreement, quarantine
 * (quarantine_record, evidence), state_rebuild (row_digest), damage, scrub; assemble.
 */

export { CorruptionError, type KvHash, type PeerHashError, type RepairAnswer } from "./corruption.ts";
export type { KvHashError, KvHashSettle } from "./kv_hash.ts";
export { asOriginReport, type OriginReport } from "./first_contact.ts";
export { parseObject } from "./json_file.ts";
export { asPosition, type Position } from "./position.ts";
export { QUARANTINE_HOLD_TEXTS } from "./quarantine.ts";
export { QuarantineFile } from "./quarantine_record.ts";
export { type HashSettle, hashWhole } from "./state_hash.ts";
export { assembleIntegrity, type IntegritySubsystem } from "./assemble.ts";
export { lostValuesIn } from "./quarantine_record.ts";

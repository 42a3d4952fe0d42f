/**
 * Corruption detection and self-repair: hashes of the state, their comparison between members, the scrub of the
 * database file, quarantine and rebuild.
 *
 * It knows nothing of how requests reach a peer.
 *
 * Invariants:
 *  1. Members that started from different states (first_contact.ts), or whose logs are known to have forked
 *     (fork_guard.ts), exchange no Raft messages and no database.
 *  2. A member's data is replaced in only three cases. If it once matched a quorum of other members and now differs, or
 *     if an entry could not be applied, it is replaced by a quorum's data. If it cannot be read, it is replaced by data
 *     with the same checksums.
 *  3. A quarantine ends only by a comparison with other members, or when the lost values are readable again or
 *     compacted. It never ends while the state lacks an entry that could not be applied.
 *  4. A database that was found to differ is kept until an operator deletes it.
 *
 * `Quarantine` holds the state, and executes what the pure `decide` returns. In every state but the first, the member
 * still votes, but serves no client and leaves it to others to lead.
 *
 *   state      event                                                              next state
 *   serving    a quorum of peers agrees on other data (`Majority`)                confirmed
 *   serving    a value is lost (`Damage`), or the last run ended in quarantine    suspected
 *   suspected  the data matches a quorum's, or the lost values are back or gone   serving
 *   confirmed  the data matches a quorum's                                        serving
 *   any other  a peer's database, with the WAL replayed, matches the quorum's     rebuilt
 *              state, or this member's checksums if only values were lost
 *   rebuilt    the database is rewritten                                          serving
 *   any other  a `Hold` forbids the repair, or an attempt fails                   unchanged
 *
 * Comparisons run at startup, at compactions, and when members' revisions are inconsistent with their applied indexes
 * (corruption.ts). They also run once for each data directory (agreement.ts). The scrub and any failed read report to
 * `Damage`, which rewrites the file unless a value is lost.
 *
 * Differences from etcd:
 * - A compaction's hash equals etcd's, but is computed from stored checksums, without reading the values. Damage on the
 *   disk is found by the scrub instead, or by HashKV at another revision.
 * - Comparisons skip revisions at which no key exists, since etcd's hashes can differ there although the data is equal.
 * - With `InitialCorruptCheck`, a member starts if it agrees with a quorum, or in quarantine if a quorum agrees on
 *   other data. etcd refuses to start on any difference.
 */

export { assembleIntegrity, type IntegritySubsystem } from "./assemble.ts";
export { CorruptionError } from "./corruption.ts";
export { asOriginReport } from "./first_contact.ts";
export type { ForkGuard } from "./fork_guard.ts";
export { readJsonFile, RecordFile, writeJsonFile } from "./json_file.ts";
export { hashStore, type KvHashError, type KvHashSettle } from "./kv_hash.ts";
export type { KvHash, OriginReport, PeerHashError, RepairResponse } from "./parts.ts";
export { asPosition, positioned, type StatePosition } from "./position.ts";
export { readQuarantine } from "./quarantine_record.ts";
export { type HashSettle, hashWhole } from "./state_hash.ts";

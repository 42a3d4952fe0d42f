/**
 * Members in child processes on this machine, for `keelson dev`, `keelson demo` and `keelson/testing`.
 *
 * Invariants
 * 1. No member outlives the process that started it, however that one ends.
 *
 * Read in this order: member, cluster.
 */

export { localCluster, type MemberAddress } from "./cluster.ts";
export type { LocalMember } from "./member.ts";

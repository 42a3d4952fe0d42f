/**
 * Quorums: which index a quorum has acknowledged, and whether a vote is won, for a majority and for two majorities that
 * must agree (joint consensus). Voters are slots, positions in the caller's arrays, so that the computation for each
 * message needs no lookup and no allocation. It knows nothing of terms, logs, progress or who the voters are.
 *
 * Invariants
 * 1. The empty majority agrees to everything: it has acknowledged every index and won every vote. So a joint quorum
 *    whose outgoing half is empty is the same as its incoming half.
 * 2. A voter that has not been heard of has acknowledged 0.
 * 3. What a joint quorum has decided, both of its halves have decided.
 *
 * Read: majority, joint.
 */
export { majorityCommittedIndex, majorityVoteResult, Vote, VoteResult } from "./majority.ts";
export { EMPTY_QUORUM, jointCommittedIndex, type JointQuorum, jointVoteResult } from "./joint.ts";

/** Locks and elections. A `Candidacy` is a place in the queue for a name, and `Held` is what its winner gets. */

export { type ClientElection, type Election, electionOf, type LeaderOptions } from "./election.ts";
export { type Held, hold, type HoldOptions, tryHold } from "./held.ts";
export { Candidacy, observeLeader } from "./lock.ts";

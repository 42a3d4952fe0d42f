/**
 * Records when revisions were written, which the MVCC store does not, and finds the revision of a given time.
 *
 * It is told the store's revision, and knows nothing else of the member.
 *
 * Read: stretches, late_revisions, times_file, overlaps, possible_times, revision_times, cluster_times.
 */

export { bestRecords, recordsOf } from "./cluster_times.ts";
export type { TimedStretch } from "./overlaps.ts";
export { offsetsOf, possibleTimes, revisionsAt } from "./possible_times.ts";
export { RevisionTimes } from "./revision_times.ts";
export { newestRevisionTime, type RevisionTime } from "./times_file.ts";

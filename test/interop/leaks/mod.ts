/**
 * A test of non-interference. Two members, the twins, differ only in data that the callers may not read: keys, values,
 * history, users, roles and namespaces. Both get the same seeded calls, and a difference in the responses is a leak.
 *
 * It has no model of permissions, and expects no particular response. It does not compare response times.
 *
 * Read: data, twin, requests, protocols, view, exemptions, search, seeded.
 */
export { type Leak, searchForLeak, type SearchPlan } from "./search.ts";
export { buildLeaking, SEEDED_LEAKS } from "./seeded.ts";

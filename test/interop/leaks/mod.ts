/**
 * A test of non-interference. Two members, the twins, differ only in data that the callers may not read: keys, values,
 * history, users, roles and namespaces. Both get the same seeded calls, and a difference in the responses is a leak.
 *
 * Each twin has a gRPC proxy. Callers use gRPC, Connect, gRPC-Web, the gateway and `/kv`. Responses, errors and headers
 * must be equal, except for clocks, random values and the totals that SECURITY.md lists under "What permissions do not
 * hide". Root writes while streams are open, and sends some reads first, to fill caches.
 *
 * Requests are generated from the descriptors, some near the limits of sizes, lists and tenants, so a new RPC is covered
 * without a change. If its response has a clock or a random value, name that field in exemptions.ts.
 *
 *   npm run test:interop -- --only leaks_long --seed 7   # more calls, also without guests and with front threads
 *
 * The test has no model of permissions, and expects no particular response. Exempt fields, metrics and the responses at
 * a full quota are only searched for a word that marks private data. It does not cover response times, rate limits,
 * WebSockets, client certificates or followers, and sends one request per stream.
 *
 * Read: data, twin, requests, protocols, view, exemptions, search, seeded.
 */
export { type Leak, searchForLeak, type SearchPlan } from "./search.ts";
export { SEEDED_LEAKS } from "./seeded.ts";

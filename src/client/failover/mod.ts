/** Chooses the connection for each call, as `client/mod.ts` describes. Read in this order: hedged_call, connection, reach, comparison, endpoints. */

export { ABANDONED, probe, SUSPICION_MS } from "./connection.ts";
export { Endpoints } from "./endpoints.ts";

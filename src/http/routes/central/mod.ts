/**
 * The state that all threads of a process must share: health and metrics, idempotency keys, logins and callers.
 *
 * Read: seen_requests, central.
 */

export { type Central, type CentralClient, type Credentials, OwnCentral } from "./central.ts";
export { IDEMPOTENCY_KEY_SIZE_MAX, SeenRequests } from "./seen_requests.ts";

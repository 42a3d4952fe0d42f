/** Every difference between the clients that is intended. None excuses a result or a state of the current client. */

import type { Difference } from "./compare.ts";

type Matcher = (difference: Difference) => boolean;

/** No watchers race in these, so they notice a single needless request. */
export const FIXED_SEEDS: readonly number[] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 20];

/** Faults of releases that the current client has corrected. The fixed seeds must find each. */
export const CORRECTED: Readonly<Record<string, Matcher>> = {};

/** Reasons for which the current client may send more requests than a release. */
const EXTRA_REQUESTS: Readonly<Record<string, (difference: Difference & { aspect: "requests" }) => boolean>> = {
  "the time between renewals varies at random by a tenth": ({ method, expected, actual }) =>
    method.endsWith("KeepAlive") && actual <= 1.2 * expected + 2,
  // The last watcher ends with its stream. If another one has begun a moment earlier, it needs a request instead.
  "a watcher ends while another subject's begins": ({ seed, method, expected, actual }) =>
    !FIXED_SEEDS.includes(seed) && method === "Watch" && actual === expected + 1,
};

export function isIntended(difference: Difference): boolean {
  return difference.aspect === "requests"
    ? Object.values(EXTRA_REQUESTS).some((matches) => matches(difference))
    : Object.values(CORRECTED).some((matches) => matches(difference));
}

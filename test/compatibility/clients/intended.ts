/** Every difference between the clients that is intended. None excuses a result or a state of the current client. */

import type { Difference } from "./compare.ts";

type Matcher = (difference: Difference) => boolean;

/** Faults of releases that the current client has corrected. The fixed seeds must find each. */
export const CORRECTED: Readonly<Record<string, Matcher>> = {
  "0.5.0 lets a write pass one that waits for a probe": ({ version, subject, aspect }) =>
    version === "0.5.0" && subject === "keys" && aspect !== "requests",
  "0.5.0 lets overlapping proclamations conflict": ({ version, subject, aspect }) =>
    version === "0.5.0" && subject === "election" && aspect !== "requests",
  "0.5.0 lets a view's delete pass its put": ({ version, subject, aspect }) =>
    version === "0.5.0" && subject === "view" && aspect !== "requests",
};

/** Reasons for which the current client may send more requests than a release. */
const EXTRA_REQUESTS: Readonly<Record<string, (difference: Difference & { aspect: "requests" }) => boolean>> = {
  "the time between renewals varies at random by a tenth": ({ method, expected, actual }) =>
    method.endsWith("KeepAlive") && actual <= 1.2 * expected + 2,
  "an idle gRPC connection asks for heartbeats once, which 0.5.0 did not": ({ version, method, actual }) =>
    version === "0.5.0" && method === "heartbeats" && actual === 1,
};

export function isIntended(difference: Difference): boolean {
  return difference.aspect === "requests"
    ? Object.values(EXTRA_REQUESTS).some((matches) => matches(difference))
    : Object.values(CORRECTED).some((matches) => matches(difference));
}

/** The kinds of error that an exemption can excuse. Where a check needs a call to succeed, any other is a violation. */

import type { ErrorReason, EtcdError } from "../../../src/client/mod.ts";
import type { Site } from "./site.ts";

const SPACE_REASONS: readonly ErrorReason[] = [
  "DATABASE_SPACE_EXCEEDED",
  "DISK_FULL",
  "MEMORY_FULL",
  "NAMESPACE_SHARE_EXCEEDED",
  "NO_QUORUM_SPACE",
];
const SPACE_TEXT =
  /space exceeded|nearly full|filled this member's memory|namespace share|no quorum of members has space/;
const INTERRUPTION_TEXT =
  /timed out|deadline exceeded|no leader|leader changed|server stopped|connect|use another member/i;

/** Whether a lack of space explains the error. Nothing else does in a whole cluster. */
export function isExplainedBySpace(site: Site, error: EtcdError): boolean {
  if (SPACE_REASONS.includes(error.reason)) return site.excuses("shortage");
  return isInterruption(error) && site.excuses("exhaustion");
}

/** Whether a lack of space, or a fault of the present episode, explains the error. */
export function isExplained(site: Site, error: EtcdError): boolean {
  return isExplainedBySpace(site, error) || (isInterruption(error) && mayInterrupt(site));
}

/** The same for a command, which reports its error only as a text. */
export function isOutputExplained(site: Site, stderr: string): boolean {
  return (SPACE_TEXT.test(stderr) && site.excuses("shortage")) ||
    (INTERRUPTION_TEXT.test(stderr) && mayInterrupt(site));
}

/** Whether a call may time out, or find its member unavailable, in the present episode. */
export function mayInterrupt(site: Site): boolean {
  return site.excuses("interrupted call") || site.excuses("exhaustion");
}

function isInterruption({ status }: EtcdError): boolean {
  return status === "UNAVAILABLE" || status === "DEADLINE_EXCEEDED";
}

/**
 * The only place that reads the text of an RPC error; `test/tidy` keeps it so. It gives a reason to what arrives
 * without an `ErrorInfo`: the errors of etcd and gRPC, and the `cancel_reason` of a watch. What it matches of
 * these texts is frozen. A new error of Keelson needs no line here, unless it cancels a watcher.
 */

import type { Applied, ErrorFacts } from "./details.ts";
import type { OwnReason } from "./reasons.ts";

const ETCD_TEXT = /^(?:etcdserver|auth): (?:mvcc: )?([^,]+)/;

/**
 * Maps the start of a `cancel_reason`, after "keelson: ", to its reason. It lists only the reasons that clients act on,
 * or for which the CLI has a remedy.
 */
const WATCH_TEXTS: readonly (readonly [start: string, reason: OwnReason])[] = [
  ["too many watchers", "TOO_MANY_WATCHERS"],
  ["no memory is left for another watch", "TOO_MANY_STREAMS"],
  ["namespace quota", "NAMESPACE_QUOTA_EXCEEDED"],
  ["namespace share", "NAMESPACE_SHARE_EXCEEDED"],
  ["namespace rate", "NAMESPACE_RATE_LIMIT_EXCEEDED"],
  ["write refused", "NAMESPACE_READ_ONLY"],
];

/** After these statuses, a write may or may not have been applied. */
const UNDECIDED = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELED", "INTERNAL", "UNKNOWN"];

/**
 * etcd's errors whose status is misleading. It applies the write that exceeds its quota, and then reports the error.
 */
const ETCD_APPLIED: Readonly<Record<string, Applied>> = {
  DATABASE_SPACE_EXCEEDED: "maybe",
  TOO_MANY_REQUESTS: "no",
  UNHEALTHY_CLUSTER: "no",
};

/**
 * The reason of an etcd error is its text up to the first comma: "etcdserver: no leader" gives NO_LEADER. An unknown
 * text gives the name of its `status`.
 */
export function factsOfText(status: string, text: string): ErrorFacts {
  const applied = UNDECIDED.includes(status) ? "maybe" : "no";
  const reason = ETCD_TEXT.exec(text)?.[1].toUpperCase().replace(/\W+/g, "_");
  if (reason !== undefined) return { reason, applied: ETCD_APPLIED[reason] ?? applied, metadata: {} };
  const own = WATCH_TEXTS.find(([start]) => text.startsWith(`keelson: ${start}`));
  if (own !== undefined) {
    const unit = / is limited to \d+ (byte|key)s?$/.exec(text)?.[1];
    return { reason: own[1], applied: "no", metadata: unit ? { limit: `${unit}s` } : {} };
  }
  const isTooLarge = status === "RESOURCE_EXHAUSTED" && /larger than (?:configured read)?max/i.test(text);
  // With gRPC's text, the oversized message may have been the response. Connect's text is only sent for a request.
  const isRequest = text.includes("configured readMaxBytes");
  if (isTooLarge) return { reason: "MESSAGE_TOO_LARGE", applied: isRequest ? "no" : "maybe", metadata: {} };
  // A password is hashed before anything is proposed.
  if (text.startsWith("bcrypt: ")) return { reason: status, applied: "no", metadata: {} };
  // The reason PERMISSION_DENIED is reserved for etcd's error, which proves that a member has checked the user. An
  // unknown text with that status may come from a proxy.
  return { reason: status === "PERMISSION_DENIED" ? "FORBIDDEN" : status, applied, metadata: {} };
}

export function isEtcdText(text: string): boolean {
  return text.startsWith("etcdserver: ");
}

/** Returns whether an error's text advises a retry. A `cancel_reason` has no `RetryInfo`. */
export function saysRetry(text: string): boolean {
  return /^keelson: .*(?:; |then )retry(?: [a-z ]{1,80})?$/.test(text);
}

/** Parses a gRPC error as Go prints it: "rpc error: code = PermissionDenied desc = etcdserver: permission denied". */
export function parseGoError(text: string): { readonly status: string; readonly message: string } {
  const [, code = "Canceled", message = text] = /^rpc error: code = (\w+) desc = (.*)$/s.exec(text) ?? [];
  return { status: code.replace(/(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase(), message };
}

/**
 * Callers without a credential, while `--auth-guest-role` is set.
 *
 * A client certificate without a user name makes its caller a guest. On the JSON gateway's WebSocket, a cookie named `token`
 * counts as a token, as in etcd, so its caller is no guest. Guests do not count against a tenant's limits.
 */
import { equalBytes, prefixEnd, successor } from "../../base/bytes.ts";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type AuthStore, type KeySpan, NO_USER, type Requester } from "../../state/auth/mod.ts";
import type { Caller } from "../core/mod.ts";

const RANGES_NAMED_MAX = 20;

export interface Guests {
  /** For the methods that serve guests. It may read what the role may read. */
  readonly reader: Caller;
  /** For all other methods. It has no permission, and differs from `ANONYMOUS` only in the limits that apply to it. */
  readonly other: Caller;
}

export function guestsOf(guestRole: string): Guests {
  const callerOf = (requester: Requester): Caller => ({
    proof: "guest",
    credential: undefined,
    identify: () => requester,
  });
  return { reader: callerOf({ ...NO_USER, guestRole }), other: callerOf(NO_USER) };
}

/** Which keys are public. */
export function guestCondition(auth: AuthStore, role: string): Condition {
  if (!auth.isEnabled) return condition("GUESTS_UNRESTRICTED", {});
  const spans = auth.guestRanges(role)?.spans ?? [];
  if (spans.length === 0) return condition("GUEST_ROLE_EMPTY", { role });
  const moreCount = spans.length > RANGES_NAMED_MAX ? spans.length - RANGES_NAMED_MAX : undefined;
  return condition("PUBLIC_KEYS", { role, ranges: spans.slice(0, RANGES_NAMED_MAX).map(spanText), moreCount });
}

function spanText({ start, end }: KeySpan): string {
  const first = `"${keyText(start)}"`;
  if (end === undefined) return start.length <= 1 && !start[0] ? "all keys" : `all keys from ${first}`;
  if (equalBytes(end, successor(start))) return `the key ${first}`;
  return equalBytes(end, prefixEnd(start)) ? `the prefix ${first}` : `the range [${first}, "${keyText(end)}")`;
}

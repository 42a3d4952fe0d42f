/** The conditions that a member reports about callers without a credential. */
import { equalBytes, prefixEnd, successor } from "../../base/bytes.ts";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { keyText } from "../../base/text/key_text.ts";
import type { Membership } from "../../cluster/membership/mod.ts";
import { type AuthStore, type KeySpan, ROOT } from "../../state/auth/mod.ts";
import type { AccessOptions, Protection } from "../common/mod.ts";
import { confinesCallers } from "./confinement.ts";

const RANGES_NAMED_MAX = 20;

/** Returns the status conditions that report what unauthenticated callers can access, and warn of likely mistakes. */
export function guestConditions(auth: AuthStore, membership: Membership, options: AccessOptions): Condition[] {
  const { guestRole, protection } = options;
  const keys = guestRole === undefined ? [] : publicKeys(auth, guestRole);
  if (auth.isEnabled) return keys;
  if (protection === undefined) return [];
  if (!confinesCallers(options, auth, membership)) return [condition("SECRET_UNENFORCED", {})];
  const { settings, admitsRootCertificate } = protection;
  const access = setupAccess(auth, protection);
  if (admitsRootCertificate) return [condition("LOGINS_DISABLED", { settings, access }), ...keys];
  return [{ ...condition("LOGINS_DISABLED", { settings, access, refused: "every put" }), effect: "refusal" }, ...keys];
}

/** Says how an operator gets the permission to enable authentication. */
function setupAccess(auth: AuthStore, { settings, rootPassword, admitsRootCertificate }: Protection): string {
  if (settings.includes("--secret-file")) return "with --secret-file";
  if (admitsRootCertificate) return "with root's certificate";
  if (rootPassword !== undefined || auth.user(ROOT)?.password.length) return "at one member, with `--user root`";
  return "at one member with `--user root`, once it has restarted with a password in ETCD_ROOT_PASSWORD, " +
    "or in a readable ETCD_ROOT_PASSWORD_FILE";
}

function publicKeys(auth: AuthStore, role: string): Condition[] {
  const spans = auth.guestRanges(role)?.spans ?? [];
  if (spans.length === 0) return [condition("GUEST_ROLE_EMPTY", { role })];
  const moreCount = spans.length > RANGES_NAMED_MAX ? spans.length - RANGES_NAMED_MAX : undefined;
  const listed = condition("PUBLIC_KEYS", { role, ranges: spans.slice(0, RANGES_NAMED_MAX).map(spanText), moreCount });
  return isEveryKey(spans[0]) ? [listed, condition("ALL_KEYS_PUBLIC", { role })] : [listed];
}

function isEveryKey({ start, end }: KeySpan): boolean {
  return end === undefined && start.length <= 1 && !start[0];
}

function spanText({ start, end }: KeySpan): string {
  const first = `"${keyText(start)}"`;
  if (end === undefined) return isEveryKey({ start, end }) ? "all keys" : `all keys from ${first}`;
  if (equalBytes(end, successor(start))) return `the key ${first}`;
  return equalBytes(end, prefixEnd(start)) ? `the prefix ${first}` : `the range [${first}, "${keyText(end)}")`;
}

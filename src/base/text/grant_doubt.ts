/**
 * Detects a role's prefix that probably covers other tenants by mistake, as `/t/$TENANT` does if the variable is unset.
 * The users file and the `namespace` commands share this rule.
 */

export interface PrefixGrant {
  readonly role: string;
  readonly prefix: string;
  /** The kind of access, if it is to be compared. */
  readonly type?: number;
  /** Set if the users file does not declare the grant. It then counts against a wider prefix of its own role too. */
  readonly isUndeclared?: boolean;
}

const SEGMENT_END = /[/.:]/;
/** Matches two characters of one name, such as the "dw" of "/redwood/" or the "d-" of "/red-2/". */
const INSIDE_NAME = /^[\p{L}\p{N}][\p{L}\p{N}_-]$/u;

/** Whether a whole segment of the prefix names the role, as in `/t/red/` for `red` or `tenant-red`. */
function isNamedAfterRole({ role, prefix }: PrefixGrant): boolean {
  return prefix.split(SEGMENT_END).some((segment) =>
    segment !== "" && (role === segment || role.endsWith(`-${segment}`) || role.endsWith(`_${segment}`))
  );
}

/**
 * Whether `other` may be another tenant than the one that `grant` is for. If the prefix names the role, the roles
 * inside it are that tenant's, unless they have the same ending: `/prod/` names `billing-prod` no more than
 * `shop-prod`.
 */
export function mayBeOtherTenant(grant: PrefixGrant, other: string): boolean {
  if (grant.prefix.split(SEGMENT_END).includes(grant.role)) return false;
  return !isNamedAfterRole(grant) || isNamedAfterRole({ ...grant, role: other });
}

/**
 * Returns a text such as `covers "/t/red/" of role red` if `grant` looks too wide. Its prefix then ends inside a name
 * in another role's prefix, or it is the parent of tenants: of two roles' prefixes, or of one that names its role. A
 * single role for `public/` or the like is not taken for a tenant.
 */
export function grantDoubt(grant: PrefixGrant, all: readonly PrefixGrant[]): string | undefined {
  const { role, prefix } = grant;
  const { length } = prefix;
  const inside = all.filter((one) =>
    one.prefix.length > length && one.prefix.startsWith(prefix) && (one.role !== role || one.isUndeclared)
  );
  const covers = (...grants: PrefixGrant[]) =>
    `covers ${grants.map((one) => `${JSON.stringify(one.prefix)} of role ${one.role}`).join(" and ")}`;
  const sibling = inside.find((one) => INSIDE_NAME.test(one.prefix.slice(length - 1, length + 1)));
  if (sibling !== undefined) return covers(sibling);
  // A template gives all tenants the same access. One reader above many writers, or the reverse, is usually meant.
  const alike = inside.filter((one) => one.type === grant.type && mayBeOtherTenant(grant, one.role));
  const [first] = alike;
  const second = alike.find((one) => one.role !== first.role && one.prefix !== first.prefix);
  if (second !== undefined) return covers(first, second);
  const tenant = alike.find((one) =>
    one.prefix.slice(length).split(SEGMENT_END).some((segment) => segment && one.role.startsWith(`${segment}-`)) ||
    isNamedAfterRole({ ...one, prefix: one.prefix.slice(length) })
  );
  return tenant && covers(tenant);
}

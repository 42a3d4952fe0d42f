import { NAMESPACE_LIMITS } from "../../base/namespace_limits.ts";
import { quoted } from "./definition.ts";
import { LeaseAccount } from "./lease_owners.ts";
import type { RefusalCause, Tenant } from "./tenant.ts";

/** Why a request is refused. It says nothing of any tenant but the caller's. */
export class NamespaceRefusal {
  /** The limit that refused the request, or "reserved" if a caller other than root wrote a namespace definition. */
  readonly cause: RefusalCause | "reserved";
  /** The message, such as 'namespace "acme" is limited to 5 keys'. */
  readonly text: string;
  /** When to retry; 0 if waiting does not help. */
  readonly waitMs: number;

  constructor(cause: RefusalCause | "reserved", text: string, waitMs: number) {
    this.cause = cause;
    this.text = text;
    this.waitMs = waitMs;
  }
}

export const RESERVED: NamespaceRefusal = new NamespaceRefusal("reserved", "", 0);

export const NO_TENANT_LEASES: NamespaceRefusal = new NamespaceRefusal(
  "leases",
  "a user who may write no tenant has the --leases of its former tenant or of those that it reads, and without any " +
    "permission the lowest of all; revoke its leases, or raise that limit",
  0,
);

/** Creates a refusal, and counts it in the tenant's statistics. */
export function refuse(tenant: Tenant, cause: RefusalCause, waitMs = 0): NamespaceRefusal {
  tenant.refusals[cause]++;
  return new NamespaceRefusal(cause, refusalText(tenant, cause), waitMs);
}

export function refusalText(tenant: Tenant, cause: RefusalCause): string {
  return `${tenantText(tenant)} ${reasonOf(tenant, cause)}`;
}

export function tenantText(tenant: Tenant): string {
  if (tenant instanceof LeaseAccount) return accountText(tenant);
  const { owner, prefix } = tenant;
  return `namespace ${quoted(owner.name)}${prefix.length === owner.prefix.length ? "" : ` (prefix ${quoted(prefix)})`}`;
}

function reasonOf({ limits, storedSize }: Tenant, cause: RefusalCause): string {
  if (cause === "share") return `stores ${storedSize} bytes with its history and leases`;
  if (cause === "readOnly") return "is read-only";
  const { unit } = NAMESPACE_LIMITS.find(({ name }) => name === cause)!;
  return `is limited to ${limits[cause]} ${unit[limits[cause] === 1 ? 0 : 1]}`;
}

function accountText({ tenants: { prefixes, limits } }: LeaseAccount): string {
  if (limits.size === 0) return "the group of users without a tenant";
  const rest = limits.size > prefixes.length ? ` and ${limits.size - prefixes.length} more` : "";
  return `the group of users who may write ${prefixes.map((prefix) => quoted(prefix)).join(", ")}${rest}`;
}

import { keyText } from "../../base/key_text.ts";
import type { NamespaceLimits } from "./definition.ts";
import type { Directory } from "./directory.ts";
import type { Namespace } from "./namespace.ts";
import type { NamespaceUsage, Tenant } from "./tenant.ts";

/** Tenants that a report names. */
export const REPORTED_TENANTS_MAX = 100;

export interface TenantReport extends Pick<Tenant, "requestCount" | "refusals"> {
  /** The namespace's name and the tenant's prefix, as text. */
  readonly name: string;
  readonly prefix: string;
  readonly usage: NamespaceUsage;
  readonly limits: NamespaceLimits;
  /** The part of its byte or key limit that is used, whichever is larger; 0 without such limits. */
  readonly quotaRatio: number;
}

export interface NamespaceReport {
  readonly namespaceCount: number;
  readonly ignoredCount: number;
  /** Those nearest to a quota first, then the largest. */
  readonly tenants: readonly TenantReport[];
}

interface Candidate {
  readonly namespace: Namespace;
  readonly tenant: Tenant;
  readonly quotaRatio: number;
}

export function reportOf({ namespaces, stored }: Directory): NamespaceReport {
  const order = (a: Candidate, b: Candidate): number =>
    b.quotaRatio - a.quotaRatio || b.tenant.liveSize - a.tenant.liveSize;
  let candidates: Candidate[] = [];
  let least: Candidate | undefined;
  for (const namespace of namespaces) {
    const { isEach, limits: { bytes, keys } } = namespace.definition;
    for (const tenant of namespace.tenants()) {
      if (isEach && tenant.isEmpty && tenant.requestCount === 0) continue;
      const { liveSize, keyCount } = tenant;
      const candidate = { namespace, tenant, quotaRatio: Math.max(bytes && liveSize / bytes, keys && keyCount / keys) };
      if (least !== undefined && order(candidate, least) >= 0) continue;
      if (candidates.push(candidate) < 2 * REPORTED_TENANTS_MAX) continue;
      candidates = candidates.sort(order).slice(0, REPORTED_TENANTS_MAX);
      least = candidates.at(-1);
    }
  }
  const tenants = candidates.sort(order).slice(0, REPORTED_TENANTS_MAX).map(tenantReportOf);
  return { namespaceCount: namespaces.length, ignoredCount: stored.size - namespaces.length, tenants };
}

function tenantReportOf({ namespace: { definition: { name, limits } }, tenant, quotaRatio }: Candidate): TenantReport {
  const { prefix, requestCount, refusals } = tenant;
  return { name: keyText(name), prefix: keyText(prefix), limits, usage: tenant, requestCount, refusals, quotaRatio };
}

/** The tenants of a cluster with namespaces. */

import type { Init, NamespaceChild, NamespaceUsageRequest, NamespaceUsageResponse } from "../messages/mod.ts";

export interface Tenants {
  /** Ordered by prefix. */
  readonly tenants: readonly NamespaceChild[];
  /** The usage of the cluster's quota, in bytes. A limit of 0 means no quota. */
  readonly space: { readonly used: number; readonly limit: number };
}

/** Reads all pages of `Namespaces.usage`, and sends each request through `call`. */
export async function readTenants(
  call: (request: Init<NamespaceUsageRequest>) => Promise<NamespaceUsageResponse>,
  prefix: Uint8Array,
): Promise<Tenants> {
  let page = await call({ prefix });
  const tenants = [...page.tenants];
  while (page.has_more) {
    page = await call({ prefix, after: tenants.at(-1)!.prefix });
    tenants.push(...page.tenants);
  }
  const space = { used: Number(page.quota_used_bytes), limit: Number(page.quota_bytes) };
  return { tenants, space };
}

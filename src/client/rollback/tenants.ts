/** The tenants of a cluster with namespaces. */

import type { Init, NamespaceChild, NamespaceUsageRequest, NamespaceUsageResponse } from "../messages/mod.ts";

/** All pages of `Namespaces.usage`, which `call` makes. */
export async function readTenants(
  call: (request: Init<NamespaceUsageRequest>) => Promise<NamespaceUsageResponse>,
  prefix: Uint8Array,
): Promise<{ tenants: NamespaceChild[]; mayMaintain: boolean }> {
  let page = await call({ prefix });
  const tenants = [...page.tenants];
  while (page.has_more) {
    page = await call({ prefix, after: tenants.at(-1)!.prefix });
    tenants.push(...page.tenants);
  }
  return { tenants, mayMaintain: page.may_maintain };
}

/** The namespaces whose writes are refused for their share of the cluster's quota. */

import { equalBytes } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { formatSize } from "../../base/text/size.ts";
import type { NamespaceChild } from "../../client/messages/mod.ts";
import type { Tenants } from "../../client/rollback/mod.ts";
import type { Finding } from "../../cluster/membership/mod.ts";

const LISTED_COUNT_MAX = 3;
const REMEDY = "delete keys, revoke leases and run `compaction REVISION`, or raise --quota-backend-bytes";

/** At most one finding: about the namespace with `name`, or about all. */
export function shareFindings({ tenants, space }: Tenants, name?: Uint8Array): Finding[] {
  const refused = tenants
    .filter((tenant) => tenant.usage!.is_share_exceeded && (name === undefined || equalBytes(tenant.name, name)))
    .sort((a, b) => excessOf(b) - excessOf(a));
  if (refused.length === 0) return [];
  const listed = refused.slice(0, LISTED_COUNT_MAX).map(tenantText);
  if (refused.length > listed.length) listed.push(`and ${refused.length - listed.length} more`);
  const text = "writes are refused for the share of the cluster's quota, " +
    `which is ${Math.floor(100 * space.used / space.limit)} % used: ${listed.join("; ")}`;
  return [{ severity: "warning", about: "namespaces", text, remedy: REMEDY }];
}

function excessOf({ usage }: NamespaceChild): number {
  return Number(usage!.stored_bytes - usage!.share_bytes);
}

function tenantText({ name, prefix, usage }: NamespaceChild): string {
  const [stored, share] = [usage!.stored_bytes, usage!.share_bytes].map((size) => formatSize(Number(size)));
  return `${keyText(name)} (${keyText(prefix)}) stores ${stored}, its share is ${share}`;
}

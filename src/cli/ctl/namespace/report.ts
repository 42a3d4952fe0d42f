/** Namespaces and their tenants as text and as JSON. */

import { keyText } from "../../../base/text/key_text.ts";
import { limitFields, limitsFrom, NAMESPACE_LIMITS, quotaWarning } from "../../../base/namespace_limits.ts";
import { formatSize } from "../../../base/text/size.ts";
import type { Namespace, NamespaceChild } from "../../../client/messages/mod.ts";
import { tableText } from "../../../terminal/output/mod.ts";

type Measured = Pick<NamespaceChild, "usage" | "limits">;

const MEASURED_LIMITS = NAMESPACE_LIMITS.filter((limit) => limit.usage !== undefined);
const USAGE_HEADS = MEASURED_LIMITS.map(({ title }) => title.toLowerCase());

function measuredJson({ usage, limits }: Measured): object {
  return {
    limits: limitFields(limitsFrom(({ field }) => limits?.[field] ?? 0), "name", Number),
    usage: {
      ...limitsFrom((limit) => limit.usage && (usage?.[limit.usage] ?? 0)),
      storedBytes: Number(usage?.stored_bytes ?? 0),
      shareBytes: Number(usage?.share_bytes ?? 0),
      ...usage?.shared_leases ? { sharedLeases: Number(usage.shared_leases) } : {},
    },
  };
}

export function tenantJson(tenant: NamespaceChild): object {
  return { prefix: keyText(tenant.prefix), ...measuredJson(tenant), hasOwnLimits: tenant.has_own_limits };
}

export function namespaceJson(namespace: Namespace, children?: readonly NamespaceChild[]): object {
  return {
    name: keyText(namespace.name),
    prefix: keyText(namespace.prefix),
    each: namespace.each,
    ...measuredJson(namespace),
    isCounting: namespace.is_counting,
    ...namespace.each && { childCount: Number(namespace.child_count), children: children?.map(tenantJson) },
  };
}

/** `isSum` means that `usage` is the total of all children, while the limits apply to each child separately. */
function usageCells({ usage, limits }: Measured, isSum: boolean): string[] {
  return MEASURED_LIMITS.map((row) => {
    const format = row.kind === "size" ? formatSize : String;
    const amount = Number(usage?.[row.usage] ?? 0);
    const limit = Number(limits?.[row.field] ?? 0);
    const shared = row.name === "leases" && usage?.shared_leases ? `, and ${usage.shared_leases} shared` : "";
    if (limit === 0) return format(amount) + shared;
    if (isSum) return `${format(amount)} (${format(limit)} each)`;
    return `${format(amount)} of ${format(limit)} (${Math.floor(amount * 100 / limit)}%)${shared}`;
  });
}

function prefixText({ prefix, limits }: Namespace | NamespaceChild): string {
  return `${keyText(prefix)}${limits?.read_only ? " (read-only)" : ""}`;
}

/** Formats the bytes that count against the cluster's quota, followed by the tenant's share of that quota. */
function storedText({ usage }: Measured): string {
  const [stored, share] = [usage?.stored_bytes, usage?.share_bytes].map((size) => Number(size ?? 0));
  return `${formatSize(stored)}${share === 0 ? "" : ` (share: ${formatSize(share)})`}`;
}

export function listText(namespaces: readonly Namespace[]): string {
  return tableText(
    ["name", "prefix", "children", ...USAGE_HEADS],
    namespaces.map((namespace) => [
      keyText(namespace.name),
      prefixText(namespace),
      namespace.each ? String(namespace.child_count) : "",
      ...usageCells(namespace, namespace.each),
    ]),
  );
}

export function tenantsText(tenants: readonly NamespaceChild[]): string {
  return tableText(
    ["prefix", ...USAGE_HEADS, "stored"],
    tenants.map((tenant) => [prefixText(tenant), ...usageCells(tenant, false), storedText(tenant)]),
  );
}

export function namespaceText(namespace: Namespace, children: readonly NamespaceChild[]): string {
  const facts = [
    ["Name", keyText(namespace.name)],
    ["Prefix", prefixText(namespace)],
    ...usageCells(namespace, namespace.each).map((cell, index) => [MEASURED_LIMITS[index].title, cell]),
    ["Stored", storedText(namespace)],
    ...namespace.each ? [["Children", String(namespace.child_count)]] : [],
  ];
  const text = facts.map(([title, value]) => `${`${title}:`.padEnd(12)}${value}\n`).join("");
  return children.length === 0 ? text : text + tenantsText(children);
}

/** Returns a warning for standard error if the namespace exceeds its quota or is still being counted. */
export function warningsText(namespace: Namespace): string {
  const { name, is_counting: isCounting } = namespace;
  const warning = quotaWarning(namespace);
  if (warning !== undefined) return `Warning: ${warning}\n`;
  return isCounting ? `Warning: the keys of namespace ${keyText(name)} are still being counted\n` : "";
}

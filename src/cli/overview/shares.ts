/** Reports tenants whose writes are refused because they exceed their share of the quota or their history limit. */

import { type Condition, condition } from "../../base/conditions/condition.ts";
import { equalBytes } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { formatSize } from "../../base/text/size.ts";
import type { NamespaceChild } from "../../client/messages/mod.ts";
import type { Tenants } from "../../client/rollback/mod.ts";

const LISTED_COUNT_MAX = 3;

/** Returns the conditions of the namespace `name`, or of all namespaces if it is omitted. */
export function shareConditions({ tenants: all, space }: Tenants, name?: Uint8Array): Condition[] {
  const tenants = all.filter((tenant) => name === undefined || equalBytes(tenant.name, name));
  const refused = tenants.filter(({ usage }) => usage!.is_share_exceeded).sort((a, b) => excessOf(b) - excessOf(a));
  const stopped = tenants.filter(({ usage, limits }) =>
    Number(limits?.history_bytes) > 0 && usage!.history_bytes >= limits!.history_bytes
  );
  const percent = Math.floor(100 * space.used / space.limit);
  const prefixes = listOf(stopped.map(({ prefix }) => keyText(prefix)));
  return [
    ...refused.length > 0 ? [condition("SHARE_EXCEEDED", { percent, tenants: listOf(refused.map(tenantText)) })] : [],
    ...stopped.length > 0 ? [condition("HISTORY_FULL", { prefixes })] : [],
  ];
}

function listOf(texts: readonly string[]): string {
  const rest = texts.length > LISTED_COUNT_MAX ? [`and ${texts.length - LISTED_COUNT_MAX} more`] : [];
  return [...texts.slice(0, LISTED_COUNT_MAX), ...rest].join("; ");
}

function excessOf({ usage }: NamespaceChild): number {
  return Number(usage!.stored_bytes - usage!.share_bytes);
}

function tenantText({ name, prefix, usage }: NamespaceChild): string {
  const [stored, share] = [usage!.stored_bytes, usage!.share_bytes].map((size) => formatSize(Number(size)));
  return `${keyText(name)} (${keyText(prefix)}) stores ${stored}, its share is ${share}`;
}

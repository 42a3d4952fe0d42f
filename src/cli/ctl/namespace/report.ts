/** Namespaces as text and as JSON. */

import { keyText } from "../../../base/key_text.ts";
import { formatSize } from "../../../base/size.ts";
import type { Namespace, NamespaceChild, NamespaceUsage } from "../../../client/messages/mod.ts";
import { tableText } from "../../../terminal/output/mod.ts";

const UNLIMITED = "unlimited";

/** What a namespace or one of its children uses. */
function usageJson(usage: NamespaceUsage | undefined) {
  const { live_bytes = 0n, keys = 0n, history_bytes = 0n } = usage ?? {};
  return { bytes: Number(live_bytes), keys: Number(keys), historyBytes: Number(history_bytes) };
}

function limitsJson({ limits }: Namespace) {
  const { bytes = 0n, keys = 0n, requests_per_second = 0n } = limits ?? {};
  return { bytes: Number(bytes), keys: Number(keys), requestsPerSecond: Number(requests_per_second) };
}

export function namespaceJson(namespace: Namespace, children?: readonly NamespaceChild[]): object {
  return {
    name: keyText(namespace.name),
    prefix: keyText(namespace.prefix),
    each: namespace.each,
    limits: limitsJson(namespace),
    usage: usageJson(namespace.usage),
    isCounting: namespace.is_counting,
    ...namespace.each && {
      childCount: Number(namespace.child_count),
      children: children?.map(({ prefix, usage }) => ({ prefix: keyText(prefix), usage: usageJson(usage) })),
    },
  };
}

/** The cells for bytes, keys and history. With `isSum`, the limits apply to each part of the usage, not to the whole. */
function usageCells(namespace: Namespace, usage: NamespaceUsage | undefined, isSum: boolean): string[] {
  const used = usageJson(usage), limits = limitsJson(namespace);
  const against = (amount: number, limit: number, format: (amount: number) => string) => {
    if (limit === 0) return format(amount);
    if (isSum) return `${format(amount)} (${format(limit)} each)`;
    return `${format(amount)} of ${format(limit)} (${Math.floor(amount * 100 / limit)}%)`;
  };
  return [
    against(used.bytes, limits.bytes, formatSize),
    against(used.keys, limits.keys, String),
    formatSize(used.historyBytes),
  ];
}

function rateText(namespace: Namespace): string {
  const { requestsPerSecond } = limitsJson(namespace);
  return requestsPerSecond === 0 ? UNLIMITED : `${requestsPerSecond}${namespace.each ? " each" : ""}`;
}

export function listText(namespaces: readonly Namespace[]): string {
  return tableText(
    ["name", "prefix", "children", "bytes", "keys", "history", "requests/s"],
    namespaces.map((namespace) => [
      keyText(namespace.name),
      keyText(namespace.prefix),
      namespace.each ? String(namespace.child_count) : "",
      ...usageCells(namespace, namespace.usage, namespace.each),
      rateText(namespace),
    ]),
  );
}

export function namespaceText(namespace: Namespace, children: readonly NamespaceChild[]): string {
  const [bytes, keys, history] = usageCells(namespace, namespace.usage, namespace.each);
  const facts = [
    ["Name", keyText(namespace.name)],
    ["Prefix", keyText(namespace.prefix)],
    ["Bytes", bytes],
    ["Keys", keys],
    ["History", history],
    ["Requests/s", rateText(namespace)],
    ...namespace.each ? [["Children", String(namespace.child_count)]] : [],
  ];
  const text = facts.map(([title, value]) => `${`${title}:`.padEnd(12)}${value}\n`).join("");
  if (children.length === 0) return text;
  const rows = children.map(({ prefix, usage }) => [keyText(prefix), ...usageCells(namespace, usage, false)]);
  return text + tableText(["prefix", "bytes", "keys", "history"], rows);
}

/** What the numbers alone do not say, for standard error. */
export function warningsText(namespace: Namespace): string {
  const name = keyText(namespace.name), used = usageJson(namespace.usage), limits = limitsJson(namespace);
  const isOver = (["bytes", "keys"] as const).some((kind) => limits[kind] > 0 && used[kind] > limits[kind]);
  if (isOver && !namespace.each) {
    return `Warning: namespace ${name} exceeds its quota; writes that add to its usage are refused\n`;
  }
  return namespace.is_counting ? `Warning: the keys of namespace ${name} are still being counted\n` : "";
}

/**
 * The limits of a namespace. The stored definition, the API, the audit log, metrics, flags, tables and the console's
 * form are derived from this table. A new limit needs a row, its fields in namespace.proto, and its check.
 */

import { keyText } from "./text/key_text.ts";

export interface NamespaceLimit {
  /** The limit's name in the member's code, in generated messages and in `-w json`. */
  readonly name: string;
  /** The limit's name in namespace.proto and in the stored definition (frozen). */
  readonly field: string;
  /** A "switch" is 0 or 1 in the member, and a boolean in messages and JSON. */
  readonly kind: "size" | "count" | "switch";
  /** The value of the metrics' label `limit`. */
  readonly label: string;
  readonly title: string;
  readonly unit: readonly [one: string, many: string];
  /** The field of keelson.v1.NamespaceUsage that it limits. */
  readonly usage: string | undefined;
  readonly help: string;
}

export const NAMESPACE_LIMITS = [{
  name: "bytes",
  field: "bytes",
  kind: "size",
  label: "bytes",
  title: "Bytes",
  unit: ["byte", "bytes"],
  usage: "live_bytes",
  help: "maximum size of the live keys and values, such as 500MB or 2GiB",
}, {
  name: "keys",
  field: "keys",
  kind: "count",
  label: "keys",
  title: "Keys",
  unit: ["key", "keys"],
  usage: "keys",
  help: "maximum number of keys",
}, {
  name: "historyBytes",
  field: "history_bytes",
  kind: "size",
  label: "history",
  title: "History",
  unit: ["byte of history", "bytes of history"],
  usage: "history_bytes",
  help: "size of the uncompacted old revisions at which puts are refused",
}, {
  name: "leases",
  field: "leases",
  kind: "count",
  label: "leases",
  title: "Leases",
  unit: ["lease", "leases"],
  usage: "leases",
  help: "maximum number of leases granted through each member",
}, {
  name: "watchers",
  field: "watchers",
  kind: "count",
  label: "watchers",
  title: "Watchers",
  unit: ["watcher", "watchers"],
  usage: "watchers",
  help: "maximum number of watchers on each member",
}, {
  name: "requestsPerSecond",
  field: "requests_per_second",
  kind: "count",
  label: "requests",
  title: "Requests/s",
  unit: ["request per second", "requests per second"],
  usage: "requests_per_second",
  help: "maximum rate of key-value requests on each member",
}, {
  name: "readOnly",
  field: "read_only",
  kind: "switch",
  label: "read_only",
  title: "Read-only",
  unit: ["", ""],
  usage: undefined,
  help: "refuse puts and deletes",
}] as const satisfies readonly NamespaceLimit[];

export type LimitRow = typeof NAMESPACE_LIMITS[number];
export type LimitName = LimitRow["name"];

/** The value of each limit, where 0 means unlimited. */
export type Limits = Readonly<Record<LimitName, number>>;

export const NO_LIMITS = Object.fromEntries(NAMESPACE_LIMITS.map(({ name }) => [name, 0])) as Limits;

export function flagOf({ field }: LimitRow): string {
  return field.replaceAll("_", "-");
}

/** Builds a namespace's limits by calling `valueOf` for each kind of limit. Undefined values are left out. */
export function limitsFrom(valueOf: (limit: LimitRow) => bigint | number | boolean | undefined): Partial<Limits> {
  return Object.fromEntries(NAMESPACE_LIMITS.flatMap((limit) => {
    const value = valueOf(limit);
    return value === undefined ? [] : [[limit.name, Number(value)]];
  }));
}

/** Converts limits to object fields that are named by `key`. `convert` is `BigInt` for a message, `Number` for JSON. */
export function limitFields<Amount>(
  limits: Partial<Limits>,
  key: "name" | "field",
  convert: (value: number) => Amount,
): Record<string, Amount | boolean> {
  return Object.fromEntries(NAMESPACE_LIMITS.flatMap((limit) => {
    const value = limits[limit.name];
    return value === undefined ? [] : [[limit[key], limit.kind === "switch" ? value > 0 : convert(value)]];
  }));
}

/**
 * Metadata that marks a request as root's repair of a namespace, such as a rollback. Of the namespace's limits, only
 * those on bytes and keys apply to such a request, and a transaction is accepted even under a NOSPACE alarm. Without
 * the root role it has no effect.
 */
export const MAINTENANCE_METADATA = "keelson-maintenance";
/** Requests with MAINTENANCE_METADATA may raise the cluster's usage up to this multiple of its quota. */
export const MAINTENANCE_QUOTA_RATIO = 1.1;

/** The fields of keelson.v1.Namespace that tell whether it exceeds its quota. */
interface MeasuredNamespace {
  readonly name: Uint8Array;
  readonly each: boolean;
  readonly usage?: { readonly live_bytes: bigint; readonly keys: bigint };
  readonly limits?: { readonly bytes: bigint; readonly keys: bigint };
}

/** Returns a warning if the namespace exceeds its quota. */
export function quotaWarning({ name, each, usage, limits }: MeasuredNamespace): string | undefined {
  const exceeds = (used = 0n, limit = 0n): boolean => limit > 0n && used > limit;
  if (each || !(exceeds(usage?.live_bytes, limits?.bytes) || exceeds(usage?.keys, limits?.keys))) return undefined;
  return `namespace ${keyText(name)} exceeds its quota; writes that add to its usage are refused`;
}

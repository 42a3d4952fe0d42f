/** The deployment and the resources that a seed chooses. */
import { pick, randomFor } from "./choices.ts";

export const KIB = 1 << 10;
export const MIB = 1 << 20;
export const SMALL_TRANSACTION_SIZE = 16;

/** A deployment has exactly one feature of each group. */
const ALTERNATIVES = {
  size: ["1 member", "3 members", "5 members"],
  management: ["etcd's flags", "self-managing"],
  values: ["small values", "medium values", "large values"],
} as const;

/** The optional features, with their probabilities. */
const OPTIONS = {
  "secret": 0.4,
  "users": 0.3,
  "namespaces": 0.6,
  "backup": 0.5,
  "front threads": 0.2,
  "WAL volume": 0.5,
  "etcd member": 0.3,
  "last release": 0.1,
  // Every second machine runs the JIT build of the same sources.
  "JIT members": 0.1,
  "small disk": 0.6,
  "memory limit": 0.4,
  "small cache": 0.5,
  "small buffers": 0.5,
  // These make a small database behave like a large one.
  "short log": 0.5,
  "slow compaction": 0.4,
  "small transactions": 0.4,
  // The settings of deploy/keelson.yaml instead of TUNING, and clients that do not compact.
  "packaged defaults": 0.4,
  // A memory limit that keys reach before the quota.
  "small memory": 0.2,
  // Events do not wait for each other, and only safety is judged.
  "no locks": 0.5,
} as const;

const TUNING = [
  "front threads",
  "small cache",
  "small buffers",
  "short log",
  "slow compaction",
  "small transactions",
] as const;

export type Feature = typeof ALTERNATIVES[keyof typeof ALTERNATIVES][number] | keyof typeof OPTIONS;

export function isOption(name: string): name is Feature {
  return Object.hasOwn(OPTIONS, name);
}

export interface Setup {
  readonly features: ReadonlySet<Feature>;
  readonly size: number;
  readonly quotaSize: number;
  /** The bytes of current values, and the most that clients write between two compactions. */
  readonly liveSize: number;
  readonly historySize: number;
  readonly valueSizeMin: number;
  readonly valueSizeMax: number;
}

const VALUES = {
  "small values": { quotaSize: 4 * MIB, valueSizeMin: 20, valueSizeMax: 1000 },
  "medium values": { quotaSize: 12 * MIB, valueSizeMin: 200, valueSizeMax: 16 * KIB },
  "large values": { quotaSize: 32 * MIB, valueSizeMin: 20, valueSizeMax: MIB },
} as const;
const SMALL_MEMORY_QUOTA_SIZE = 512 * MIB;
const FILL_MIN = 0.4;
const FILL_MAX = 0.85;
/** From 85 % of the quota on, tenants of namespaces may be refused, so both limits are lower by this much. */
const NAMESPACES_MARGIN = 0.11;
/** The live data and three times the history stay below this part of the quota: a rollback and its undo also write. */
const RETAINED_MAX = 0.95;
const HISTORY_MAX = 0.06;

/** `without`: options that it must not draw. */
export function chooseSetup(seed: number, without: readonly Feature[] = []): Setup {
  const random = randomFor(seed, "setup");
  const size = pick(random, [1, 3, 3, 3, 3, 3, 5]);
  const features = new Set<Feature>([
    ALTERNATIVES.size[(size - 1) / 2]!,
    pick(random, ALTERNATIVES.management),
    pick(random, ALTERNATIVES.values),
  ]);
  for (const [feature, probability] of Object.entries(OPTIONS)) {
    if (randomFor(seed, feature).next() < probability) features.add(feature as Feature);
  }
  for (const feature of without) features.delete(feature);
  if (features.has("secret")) features.add("users");
  if (size === 1) features.delete("JIT members");
  // etcd has neither a secret nor an autopilot.
  if (features.has("secret") || features.has("self-managing")) features.delete("etcd member");
  if (features.has("etcd member")) features.delete("last release");
  // The guests neither compact by themselves nor obey a memory limit.
  if (features.has("etcd member") || features.has("last release")) {
    for (const feature of ["packaged defaults", "small memory"] as const) features.delete(feature);
  }
  if (features.has("packaged defaults")) { for (const feature of TUNING) features.delete(feature); }
  if (features.has("small memory")) features.add("memory limit");
  // The WAL's segments of 64 MB do not fit on a small disk, so they need their own volume.
  if (!features.has("WAL volume")) features.delete("small disk");
  return setupOf(features, size, FILL_MIN + random.next() * (FILL_MAX - marginOf(features) - FILL_MIN));
}

function marginOf(features: ReadonlySet<Feature>): number {
  return features.has("namespaces") ? NAMESPACES_MARGIN : 0;
}

/** `fill` is the part of the quota that the current values take. */
export function setupOf(features: ReadonlySet<Feature>, size: number, fill: number): Setup {
  const { quotaSize, valueSizeMin, valueSizeMax } = VALUES[ALTERNATIVES.values.find((kind) => features.has(kind))!];
  const historySize = Math.floor(quotaSize * Math.min(HISTORY_MAX, (RETAINED_MAX - marginOf(features) - fill) / 3));
  const liveSize = Math.floor(quotaSize * fill);
  return {
    features,
    size,
    quotaSize: features.has("small memory") ? SMALL_MEMORY_QUOTA_SIZE : quotaSize,
    liveSize,
    historySize,
    valueSizeMin,
    valueSizeMax: Math.min(valueSizeMax, historySize >> 1),
  };
}

/**
 * The most data that the cluster retains with this multiple of the clients' history. Members with the packaged defaults
 * fill the quota.
 */
export function retainedSizeOf({ features, quotaSize, liveSize, historySize }: Setup, historyCount: number): number {
  return features.has("packaged defaults") ? quotaSize : liveSize + historyCount * historySize;
}

/** The features of a life while its cluster has this size. Undefined: none in particular. */
export function featuresAt({ features }: Setup, size: number | undefined): Feature[] {
  const sizes: readonly Feature[] = ALTERNATIVES.size;
  return [...sizes.filter((name) => parseInt(name) === size), ...[...features].filter((name) => !sizes.includes(name))];
}

export function describeSetup({ features, liveSize, quotaSize }: Setup): string {
  return `${[...features].join(", ")}; ${Math.round(100 * liveSize / quotaSize)} % of ${quotaSize / MIB} MiB`;
}

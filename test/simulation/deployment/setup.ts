/** What a seed chooses before anything happens. Most features are off in most seeds, so that the others get long runs. */

import { AMPLE_MEMORY_SIZE } from "../os/process.ts";
import type { Random } from "../world/random.ts";

/** Each enables settings, clients and events. The number is the share of seeds that have it. */
export const FEATURES = {
  "processes": 0.5,
  "network": 0.5,
  "membership": 0.35,
  "old-disks": 0.4,
  "restores": 0.3,
  "backup": 0.4,
  "quota": 0.25,
  "disk": 0.2,
  "memory": 0.2,
  "tenants": 0.25,
  "bursts": 0.15,
} as const;

export type Feature = keyof typeof FEATURES;

/** What the bulk client writes. Sizes are in bytes. */
export interface Bulk {
  readonly keySize: number;
  readonly valueSize: number;
  readonly keyCount: number;
  readonly putsPerTransaction: number;
  readonly pauseMs: number;
  /** Its live keys take most of the tightest limit, or more. Otherwise they take a small part of each. */
  readonly isHeavy: boolean;
}

export interface Setup {
  readonly features: ReadonlySet<Feature>;
  readonly size: number;
  /** `--cluster-peers` is every member's name; or one name, and members advertise addresses; or one, with stable names. */
  readonly discovery: "list" | "addresses" | "pods";
  /** What follows a machine's short name in DNS. */
  readonly domain: "" | ".example.test";
  /** The machines' host names lack the domain. */
  readonly hasShortHostNames: boolean;
  /** Members have no `--name` where the default is their name in DNS. */
  readonly hasDefaultNames: boolean;
  /** How long the machines' resolver keeps a response. */
  readonly dnsCacheMs: number;
  /** The index of the machine with a higher `--leader-priority`. */
  readonly preferredLeader: number | undefined;
  readonly restoresIfEmpty: boolean;
  /** New bases and expiry within a run. */
  readonly hasShortRetention: boolean;
  readonly quotaSize: number;
  readonly volumeSize: number;
  readonly memoryLimit: number;
  readonly hasAutoCompaction: boolean;
  /** A client compacts as Kubernetes' API server does. */
  readonly hasCompactor: boolean;
  readonly bulk: Bulk | undefined;
}

export const AMPLE_SIZE = 1 << 30;

/** `allowed`: the features that it may have. */
export function drawSetup(random: Random, allowed: readonly Feature[]): Setup {
  const features = drawFeatures(random.branch("features"), allowed);
  const quotaSize = features.has("quota") ? random.pick([1_500_000, 3_000_000]) : AMPLE_SIZE;
  const volumeSize = features.has("disk") ? random.pick([3_000_000, 5_000_000]) : AMPLE_SIZE;
  const memoryLimit = features.has("memory") ? random.pick([800_000, 1_500_000]) : AMPLE_MEMORY_SIZE;
  const isTight = Math.min(quotaSize, volumeSize, memoryLimit) < AMPLE_SIZE;
  return {
    features,
    size: random.pick([1, 1, 3, 3, 3, 3, isTight ? 1 : 5]),
    discovery: random.pick(["list", "addresses", "pods"] as const),
    preferredLeader: random.chance(0.2) ? random.below(3) : undefined,
    restoresIfEmpty: features.has("backup") && random.chance(0.5),
    hasShortRetention: random.chance(0.5),
    quotaSize,
    volumeSize,
    memoryLimit,
    hasAutoCompaction: random.chance(0.5),
    hasCompactor: random.chance(0.3),
    bulk: isTight ? drawBulk(random.branch("bulk"), { quotaSize, volumeSize, memoryLimit }) : undefined,
    domain: random.pick(["", ".example.test"] as const),
    hasShortHostNames: random.chance(0.7),
    hasDefaultNames: random.chance(0.7),
    dnsCacheMs: random.pick([0, 0, 5000, 30_000]),
  };
}

function drawFeatures(random: Random, allowed: readonly Feature[]): Set<Feature> {
  for (;;) {
    const drawn = (Object.keys(FEATURES) as Feature[]).filter((feature) => random.chance(FEATURES[feature]));
    const features = drawn.filter((feature) => allowed.includes(feature));
    if (features.length > 0) return new Set(features);
  }
}

function drawBulk(random: Random, limits: Pick<Setup, "quotaSize" | "volumeSize" | "memoryLimit">): Bulk {
  // Values can leave memory and keys cannot, so long keys fill it.
  const keySize = limits.memoryLimit < AMPLE_MEMORY_SIZE ? random.pick([200, 600]) : 20;
  const valueSize = random.pick(keySize > 20 ? [10, 1000] : [2000, 8000]);
  const rowSize = keySize + valueSize;
  // About as many rows as each limit holds, by docs/sizing.md.
  const rowCountMax = Math.min(
    limits.quotaSize / rowSize,
    (limits.volumeSize - 1_000_000) / 2.3 / rowSize,
    limits.memoryLimit / 3 / (keySize + 100),
  );
  const share = random.pick([0.05, 0.15, 0.3, 0.42, 0.78, 1.2]);
  return {
    keySize,
    valueSize,
    keyCount: Math.ceil(share * rowCountMax),
    putsPerTransaction: Math.max(1, Math.min(40, Math.round(rowCountMax / 60))),
    pauseMs: random.pick([100, 300]),
    isHeavy: share > 0.5,
  };
}

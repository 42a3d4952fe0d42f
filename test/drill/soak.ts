/**
 * One self-managing cluster with everything on, under steady load. In the first eighth its wall clock runs past the
 * renewal of certificates. From then on, users and their watchers come and go, and the leader changes. The intervals of
 * the backup and the scrub are short. Nothing may keep growing after the first quarter.
 */
import { existsSync, readdirSync, realpathSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { SHORT_RETENTION_GRACE_MS } from "../../src/base/thresholds.ts";
import { delay } from "../harness/until.ts";
import { megabytes } from "../robustness/context.ts";
import { fromDebian, SetupFailure } from "../runner/mod.ts";
import { found } from "./founding.ts";
import { heal } from "./invariants/healing.ts";
import { usageOf, watchResources } from "./invariants/resources.ts";
import type { Life } from "./life.ts";
import { type Feature, MIB, type Setup, setupOf } from "./setup.ts";
import { mountsOf } from "./site/programs.ts";
import { CLOCK_FILE } from "./workload.ts";

const FEATURES: readonly Feature[] = [
  ...["3 members", "self-managing", "medium values", "secret", "users", "namespaces", "backup"] as const,
  ...["front threads", "WAL volume", "memory limit", "small cache", "small buffers"] as const,
];
export const SOAK_SETUP: Setup = setupOf(new Set(FEATURES), 3, 0.5);

/** Certificates are renewed after 8 hours and expire after 24. */
const CLOCK_HOURS = 36;
const SAMPLE_COUNT = 360;
const HASTENED_SAMPLE_COUNT = SAMPLE_COUNT / 8;
const VISITORS_PER_SAMPLE = 10;
const SAMPLES_PER_LEADER = 3;
const FAKETIME = fromDebian("faketime");

/** By how much the median of the last quarter may exceed that of the second: a factor, and an amount for noise. */
const TOLERANCES = {
  "memory": [1.1, 16 * MIB],
  "descriptors": [1.1, 8],
  "files": [1.2, 8],
  "bytes in files": [1.2, 128 * MIB],
  "objects in the backup": [1.3, 20],
  "p99 of writes in ms": [2, 10],
} as const;
export type Sample = Record<keyof typeof TOLERANCES, number>;

/** libfaketime, which lies in the tree of the `faketime` program. */
export function hastenedClockLibrary(): string {
  const root = dirname(dirname(FAKETIME.path));
  const glob = new Bun.Glob("lib/*/faketime/libfaketimeMT.so.1");
  const [path] = [root, join(root, "usr")].filter(existsSync).flatMap((
    cwd,
  ) => [...glob.scanSync({ cwd, absolute: true })]);
  if (path === undefined) throw new SetupFailure(`there is no libfaketime below ${root}`);
  return realpathSync(path);
}

export async function soak(life: Life, minutes: number): Promise<void> {
  const { site, story } = life;
  const library = hastenedClockLibrary();
  const setClock = (seconds: number) => {
    const path = join(site.deployment.config, CLOCK_FILE);
    writeFileSync(`${path}.new`, `+${Math.round(seconds)}`);
    renameSync(`${path}.new`, path);
  };
  setClock(0);
  site.extraMounts = library.startsWith("/usr/") ? [] : mountsOf([library]);
  site.memberEnvironment = {
    LD_PRELOAD: library,
    FAKETIME_DISABLE_SHM: "1",
    FAKETIME_TIMESTAMP_FILE: `/config/${CLOCK_FILE}`,
    FAKETIME_CACHE_DURATION: "1",
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
    FAKETIME_FORCE_MONOTONIC_FIX: "0",
    NO_FAKE_STAT: "1",
  };
  const partOfRun = (divisor: number) => `${Math.ceil(minutes * 60 / divisor)}s`;
  const often = partOfRun(40);
  site.extraFlags = [
    `--scrub-interval=${often}`,
    `--corrupt-check-time=${often}`,
    "--max-wals=2",
    "--snapshot-count=1000",
  ];
  watchResources(life);
  await found(life);
  await life.verify();
  // Certificates and tokens expire under the clients while the clock runs ahead.
  site.errors.allow();
  life.application.abandon();
  const samples: Sample[] = [];
  while (samples.length < SAMPLE_COUNT) {
    const isChurning = samples.length >= HASTENED_SAMPLE_COUNT;
    await Promise.all([delay(minutes * 60_000 / SAMPLE_COUNT), isChurning && churn(life, samples.length)]);
    setClock(CLOCK_HOURS * 3600 * Math.min(1, (samples.length + 1) / HASTENED_SAMPLE_COUNT));
    samples.push(await sampleOf(life));
    if (samples.length !== HASTENED_SAMPLE_COUNT) continue;
    // The first certificates have expired, and JSON watchers and writes make new connections.
    await life.verify();
    // An archiver does not trust a clock that has jumped since its start, and would remove nothing.
    site.extraFlags = [...site.extraFlags, `--backup-base-interval=${often}`, `--backup-retention=${partOfRun(12)}`];
    for (const machine of site.members) {
      // The record says that the wait for so short a retention is over, so the archiver deletes at once.
      const record = join(machine.disk.data.path, "backup", "retention");
      const line = `${parseInt(partOfRun(12)) * 1000} ${SHORT_RETENTION_GRACE_MS} 0\n`;
      await machine.whileDown("SIGTERM", async () => writeFileSync(record, line));
      await heal(life);
    }
    await life.verify();
  }
  await life.verify();
  for (const { label, exits } of site.members) {
    if (exits.length > 0) story.violate(3, "a member exits under steady load", label);
  }
  const eighths = Array.from({ length: 8 }, (_, i) => samples.slice(i * SAMPLE_COUNT / 8, (i + 1) * SAMPLE_COUNT / 8));
  console.log(`     memory in each eighth: ${eighths.map((part) => megabytes(medianOf(part, "memory"))).join(", ")}`);
  for (const { measure, early, late, hasGrown } of trendsOf(samples)) {
    const text = `${measure}: ${early} in the second quarter, ${late} in the last`;
    console.log(`     ${text}`);
    if (hasGrown) story.violate(5, `growth of ${measure}`, text);
  }
}

async function churn({ workload }: Life, sampleNumber: number): Promise<void> {
  await Promise.all([
    workload.order("visit", { count: VISITORS_PER_SAMPLE }),
    sampleNumber % SAMPLES_PER_LEADER === 0 && workload.order("moveLeader", {}),
  ]);
}

/** Returns the highest value of each measurement among the members. */
async function sampleOf({ site, workload }: Life): Promise<Sample> {
  const usages = site.members.flatMap((machine) => usageOf(machine) ?? []);
  const sizes = site.members.map(({ disk }) => disk.volumes.flatMap(({ path }) => fileSizesIn(path)));
  return {
    "memory": Math.max(...usages.map(({ memorySize }) => memorySize)),
    "descriptors": Math.max(...usages.map(({ descriptorCount }) => descriptorCount)),
    "files": Math.max(...sizes.map(({ length }) => length)),
    "bytes in files": Math.max(...sizes.map((each) => each.reduce((sum, size) => sum + size, 0))),
    "objects in the backup": fileSizesIn(site.deployment.backup).length,
    "p99 of writes in ms": Math.round((await workload.order("latency", {})).p99Ms),
  };
}

/** Files and folders come and go meanwhile. */
function fileSizesIn(directory: string): number[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const path = join(directory, entry.name);
      return entry.isDirectory() ? fileSizesIn(path) : statSync(path, { throwIfNoEntry: false })?.size ?? [];
    });
  } catch {
    return [];
  }
}

export function trendsOf(
  samples: readonly Sample[],
): { measure: string; early: number; late: number; hasGrown: boolean }[] {
  const quarter = Math.floor(samples.length / 4);
  return Object.entries(TOLERANCES).map(([measure, [factor, noise]]) => {
    const [early, late] = [samples.slice(quarter, 2 * quarter), samples.slice(-quarter)].map((part) =>
      medianOf(part, measure as keyof Sample)
    ) as [number, number];
    return { measure, early, late, hasGrown: late > early * factor + noise };
  });
}

function medianOf(samples: readonly Sample[], measure: keyof Sample): number {
  return samples.map((sample) => sample[measure]).sort((a, b) => a - b)[samples.length >> 1]!;
}

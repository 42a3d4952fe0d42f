/** The flags and the sizes of disks and memory that a setup gives to a member. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { BACKUP_URL, CLIENT_PORT, DOMAIN } from "../../robustness/pods/deployment.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { type Feature, KIB, MIB, type Setup, SMALL_TRANSACTION_SIZE } from "../setup.ts";
import type { Program } from "./programs.ts";

export const WAL_DIRECTORY = "/wal/wal";
const PEER_PORT = 2380;
const SMALL_CACHE_SIZE = 512 * KIB;
const SMALL_BUFFERS_SIZE = 16 * MIB;
const DEFAULT_BUFFERS_SIZE = 256 * MIB;
/** etcd counts the pages of its file, and the last release has other thresholds. Neither is under test. */
const GUEST_QUOTA_FACTOR = 8;
/** Five segments that are kept, the current one and the next. */
export const WAL_SIZE = 7 * 64_000_000;
/** What an archiver needs (backup/archiver/space.ts): its reserve, and a margin above it. */
const ARCHIVER_SIZE = 256_000_000;
const ROOMY_SIZE = 1024 * MIB;
/** The smallest limits that docs/sizing.md allows. */
const SMALL_MEMORY_SIZE = 384 * MIB;
const SMALL_MEMORY_SIZE_WITH_BACKUP = 512 * MIB;
/** The settings of a package that give its member's name, directory and addresses. */
const PLACE = /^(name|data-dir|initial-cluster)$|-urls$/;

const COMMON_FLAGS: Partial<Record<Feature, readonly string[]>> = {
  "users": ["--bcrypt-cost=4"],
  "WAL volume": [`--wal-dir=${WAL_DIRECTORY}`],
  "small transactions": [`--max-txn-ops=${SMALL_TRANSACTION_SIZE}`],
  "short log": ["--snapshot-count=200", "--snapshot-catchup-entries=50"],
};
const KEELSON_FLAGS: Partial<Record<Feature, readonly string[]>> = {
  "users": ["--auth-users-file=/config/users.yaml"],
  "backup": [`--backup-to=${BACKUP_URL}`, "--backup-interval=1s"],
  "front threads": ["--front-threads=2"],
  "small cache": [`--value-cache-bytes=${SMALL_CACHE_SIZE}`],
  "small buffers": [`--max-buffered-bytes=${SMALL_BUFFERS_SIZE}`],
  "packaged defaults": packagedFlags(),
};

function packagedFlags(): string[] {
  const settings = parse(readFileSync(join(PROJECT_DIRECTORY, "deploy", "keelson.yaml"), "utf8")) as object;
  return Object.entries(settings).filter(([name]) => !PLACE.test(name)).map(([name, value]) => `--${name}=${value}`);
}

export function urlOf({ features }: Setup, name: string, port: "client" | "peer"): string {
  return `${features.has("secret") ? "https" : "http"}://${name}.${DOMAIN}:${
    port === "peer" ? PEER_PORT : CLIENT_PORT
  }`;
}

export function flagsOf(setup: Setup, program: Program, name: string): string[] {
  const { features, quotaSize, liveSize, valueSizeMin, valueSizeMax } = setup;
  const tables = program === "etcd" ? [COMMON_FLAGS] : [COMMON_FLAGS, KEELSON_FLAGS];
  const flags = tables.flatMap((table) => [...features].flatMap((feature) => table[feature] ?? []));
  flags.push(`--quota-backend-bytes=${quotaSize * (program === "keelson" ? 1 : GUEST_QUOTA_FACTOR)}`);
  if (features.has("slow compaction")) {
    const keyCount = liveSize * Math.log(valueSizeMax / valueSizeMin) / valueSizeMax;
    flags.push(`--compaction-batch-limit=${Math.ceil(keyCount / 10)}`, "--compaction-sleep-interval=100ms");
  }
  if (features.has("self-managing")) return flags;
  const client = urlOf(setup, name, "client");
  const peer = urlOf(setup, name, "peer");
  const everywhere = (url: string) => url.replace(`${name}.${DOMAIN}`, "0.0.0.0");
  return [
    ...[`--name=${name}`, `--advertise-client-urls=${client}`, `--initial-advertise-peer-urls=${peer}`],
    ...[`--listen-client-urls=${everywhere(client)}`, `--listen-peer-urls=${everywhere(peer)}`, ...flags],
  ];
}

/** A small disk is what docs/sizing.md asks for, and no more. */
export function dataVolumeSizeOf({ features, quotaSize }: Setup): number {
  if (!features.has("small disk")) return Math.max(ROOMY_SIZE, 4 * quotaSize);
  const hasGuests = features.has("etcd member") || features.has("last release");
  return 4 * quotaSize * (hasGuests ? GUEST_QUOTA_FACTOR : 1) + (features.has("backup") ? ARCHIVER_SIZE : 0);
}

/** The formula of docs/sizing.md, for a full quota. The workload's watchers stall, so the buffers count. */
export function memorySizeOf({ features, quotaSize }: Setup): number {
  if (features.has("small memory")) return features.has("backup") ? SMALL_MEMORY_SIZE_WITH_BACKUP : SMALL_MEMORY_SIZE;
  return 300_000_000 + 2 * 2 * quotaSize + (features.has("small buffers") ? SMALL_BUFFERS_SIZE : DEFAULT_BUFFERS_SIZE);
}

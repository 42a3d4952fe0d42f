/** Checks whether this machine's disk, open-file limit and ports are suitable for a member. */

import { randomBytes } from "node:crypto";
import { closeSync, existsSync, fdatasyncSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import { createServer } from "node:net";
import { join, resolve } from "node:path";
import { type Condition, condition, conditionOf } from "../../base/conditions/condition.ts";
import { FSYNC_WARNING_MS } from "../../base/thresholds.ts";
import { descriptorLimit, diskError, spaceOf, systemDisk } from "../../io/system/mod.ts";
import { readQuarantine } from "../../member/mod.ts";

/** The maximum number of fsyncs with which `doctor` measures a disk, and their total time limit. */
const DISK_PROBE_COUNT = 100;
const DISK_PROBE_MS_MAX = 1000;

/** The size in bytes of each test write, which resembles a WAL write under light load. */
const PROBE_SIZE = 2304;
/** If the 99th percentile of fsync latency exceeds this, the cluster tends to lose its leader. */
const SYNC_MS_BAD = 100;
const DESCRIPTORS_GOOD = 10_000;
const FREE_SHARE_MIN = 0.1;
/** File system types, as Linux's statfs reports them. */
const TMPFS = 0x01021994;
const REMOTE_FILE_SYSTEMS: Readonly<Record<number, string>> = { 0x6969: "NFS", 0xff534d42: "CIFS", 0xfe534d42: "SMB" };

/**
 * Checks the volume of `directory`, and returns the findings. To measure fsync latency, it writes and syncs a small
 * temporary file there for up to DISK_PROBE_MS_MAX.
 */
export function diskConditions(directory: string): Condition[] {
  const path = resolve(directory, `.keelson-doctor-${randomBytes(4).toString("hex")}`);
  const times: number[] = [];
  const beganMs = performance.now();
  try {
    const file = openSync(path, "wx", 0o600);
    try {
      const entry = new Uint8Array(PROBE_SIZE);
      while (times.length < DISK_PROBE_COUNT && performance.now() - beganMs < DISK_PROBE_MS_MAX) {
        const syncBeganMs = performance.now();
        writeSync(file, entry);
        fdatasyncSync(file);
        times.push(performance.now() - syncBeganMs);
      }
    } finally {
      closeSync(file);
      rmSync(path, { force: true });
    }
  } catch (error) {
    return [condition("VOLUME_UNWRITABLE", { error: diskError(error, "write", path).message })];
  }
  const p99Ms = times.sort((a, b) => a - b)[Math.ceil(times.length * 0.99) - 1];
  const speed = p99Ms > SYNC_MS_BAD ? "VOLUME_TOO_SLOW" : p99Ms > FSYNC_WARNING_MS ? "VOLUME_SLOW" : "VOLUME_FAST";
  return [condition(speed, { p99Ms, sampleCount: times.length }), ...volumeConditions(directory)];
}

function volumeConditions(directory: string): Condition[] {
  try {
    // The member may run as another user than this command, so the blocks that are reserved for root do not count.
    const stats = statfsSync(directory);
    const { type } = stats;
    const { freeSize, totalSize } = spaceOf(stats, false);
    return [
      type === TMPFS && conditionOf("VOLUME_VOLATILE"),
      type in REMOTE_FILE_SYSTEMS && condition("VOLUME_REMOTE", { fileSystem: REMOTE_FILE_SYSTEMS[type] }),
      freeSize < totalSize * FREE_SHARE_MIN && condition("VOLUME_LOW", { freeBytes: freeSize }),
    ].filter((one) => one !== false);
  } catch (error) {
    return [condition("VOLUME_UNCHECKED", { error: (error as Error).message })];
  }
}

/**
 * Reports the damage that a member has recorded in this data directory. The member of a single-member cluster exits on
 * damage, so it cannot be queried.
 */
export function damageConditions(directory: string): Promise<Condition[]> {
  return readQuarantine(systemDisk, join(directory, "member", "snap")).then(
    ({ lost }) => lost?.length ? [condition("VALUES_LOST", { revisions: lost.map(({ main }) => `${main}`) })] : [],
    (error: Error) => [condition("DAMAGE_UNCHECKED", { error: error.message })],
  );
}

/** Returns the directory to examine: `given`, or else the default data directory, or else the working directory. */
export function dataDirectory(given: string): string {
  if (given !== "") return given;
  return existsSync("default.etcd") ? "default.etcd" : resolve(".");
}

export function descriptorCondition(limitCount = descriptorLimit()): Condition {
  if (limitCount === Infinity) return conditionOf("OPEN_FILES_UNLIMITED");
  return condition(limitCount >= DESCRIPTORS_GOOD ? "OPEN_FILES_SUFFICE" : "OPEN_FILES_LOW", { limitCount });
}

/** Checks whether a local port is free, so that a member could listen on it. */
export function portCondition(port: number): Promise<Condition> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once(
      "error",
      ({ code, message }: NodeJS.ErrnoException) => resolve(condition("PORT_IN_USE", { port, error: code ?? message })),
    );
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(condition("PORT_FREE", { port }))));
  });
}

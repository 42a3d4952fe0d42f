import { formatDuration } from "../../base/text/duration.ts";
import { DiskError, type File } from "../../io/disk.ts";
import { BoltDatabase, BoltError, CHUNK_SIZE } from "../../storage/bolt/mod.ts";
import type { Common, MemberOptions } from "../common/mod.ts";
import { type Damage, verifyRows } from "./damage.ts";

/**
 * The first pass begins this long after the start, when the member has caught up and its clients have filled the cache.
 */
const FIRST_PASS_DELAY_MS = 30_000;
/** Bytes per read, a multiple of CHUNK_SIZE. */
const SCRUB_READ_SIZE = 1024 * 1024;
/** Pause before the meta pages are read again, if a checkpoint was writing them. */
const META_RETRY_MS = 100;

export interface ScrubParts extends Common {
  readonly damage: Damage;
  readonly settings: NonNullable<MemberOptions["scrub"]>;
}

/**
 * Reads the whole database file slowly, in the background, to find damage before a client or a restart does. It
 * bypasses the value cache and the page cache.
 *
 * A pass begins at a random position and wraps around. So a member that always restarts before a pass ends still checks
 * every part of the file in time, and needs no record of where it was.
 */
export async function scrubDatabase(parts: ScrubParts): Promise<void> {
  const { clock, log, statistics, directory: { database }, damage, settings: { intervalMs } } = parts;
  const delayMs = Math.min(FIRST_PASS_DELAY_MS, intervalMs);
  for (let pauseMs = delayMs;;) {
    await parts.tasks.sleep(pauseMs);
    const { state } = database;
    const startMs = clock.monotonicMs();
    pauseMs = delayMs;
    if (state === undefined) continue;
    if (state.compared === undefined) await checkValues(parts, state);
    else await checkPages(parts, state).then(() => checkMetas(parts, state.file));
    // A rewrite or a snapshot has replaced the file, so the pass begins again with the new one.
    if (!isPresent(parts, state)) continue;
    const tookMs = clock.monotonicMs() - startMs;
    statistics.scrubPassCount++;
    log.info("scrubbed the database file", {
      "size-bytes": state.size,
      "damaged": damage.isKnown,
      "took": formatDuration(tookMs),
    });
    pauseMs = Math.max(delayMs, intervalMs - tookMs);
  }
}

/** Verifies a file that Keelson wrote, whose checksums cover every byte after the meta pages. */
async function checkPages(parts: ScrubParts, state: BoltDatabase): Promise<void> {
  const buffer = new Uint8Array(Math.min(SCRUB_READ_SIZE, state.size));
  const count = Math.ceil(state.size / SCRUB_READ_SIZE);
  const first = randomBelow(parts, count);
  for (let i = 0; i < count && isPresent(parts, state); i++) {
    const position = (first + i) % count * SCRUB_READ_SIZE;
    const bytes = buffer.subarray(0, Math.min(SCRUB_READ_SIZE, state.size - position));
    const problem = await read(parts, bytes, position);
    const offsets = Array.from({ length: Math.ceil(bytes.length / CHUNK_SIZE) }, (_, chunk) => chunk * CHUNK_SIZE);
    const damaged = offsets.filter((at) =>
      problem !== undefined || !state.compared!.matches((position + at) / CHUNK_SIZE, bytes, at)
    );
    if (damaged.length > 0) {
      const start = position + damaged[0];
      const end = position + Math.min(damaged.at(-1)! + CHUNK_SIZE, bytes.length);
      // Verify the values before reporting: the report starts a rewrite, which could evict a value's only good copy.
      if (isPresent(parts, state)) await parts.damage.verifyBetween(start, end);
      const finding = `bytes ${start} to ${end}: ${problem ?? "a checksum does not match"}`;
      if (isPresent(parts, state)) parts.damage.onFile(state.file, finding);
    }
    await pace(parts, bytes.length);
  }
}

/** Verifies the large values of a file that etcd wrote, by the store's checksums. The file itself has none yet. */
async function checkValues(parts: ScrubParts, state: BoltDatabase): Promise<void> {
  const { store } = parts.keyspace;
  const { locations } = store;
  if (locations === undefined || locations.count === 0) return;
  const middleRow = locations.rowAt(randomBelow(parts, locations.count)) - 1;
  for (const [firstRow, lastRow] of [[middleRow, Infinity], [0, middleRow]]) {
    for (let row = firstRow; row < lastRow && isPresent(parts, state);) {
      const rows = store.writtenRows(row, SCRUB_READ_SIZE);
      if (rows.length === 0) break;
      row = rows.at(-1)!;
      await pace(parts, await verifyRows(store, rows));
    }
  }
}

/** Reads the meta pages and the checksums themselves, as a start would. */
async function checkMetas({ tasks, directory: { database }, damage }: ScrubParts, file: File): Promise<void> {
  // A checkpoint that commits between two of these reads looks like damage, so only a finding that is repeated counts.
  let suspected: BoltDatabase | undefined;
  for (;;) {
    const { state } = database;
    if (state?.file !== file) return;
    const problem = await BoltDatabase.open(file).then((found) => {
      const isLost = found.txid < state.txid || found.checksums !== state.checksums;
      return found.damage?.message ?? (isLost ? "its newest meta page is not what was written" : undefined);
    }, messageOf);
    if (problem === undefined) return;
    if (suspected === database.state) return damage.onFile(file, problem);
    suspected = state;
    await tasks.sleep(META_RETRY_MS);
  }
}

/**
 * Returns why the bytes could not be read. The file is held only meanwhile, or a replaced one would keep its disk
 * space.
 */
async function read(parts: ScrubParts, target: Uint8Array, position: number): Promise<string | undefined> {
  const held = parts.directory.database.hold();
  try {
    return await held.readUncached(target, position) === target.length ? undefined : "the file ends too early";
  } catch (error) {
    return messageOf(error);
  } finally {
    // Nothing was written through this handle, so nothing is lost if it cannot be closed.
    await held.release().catch(() => {});
  }
}

function isPresent(parts: ScrubParts, { file }: BoltDatabase): boolean {
  return !parts.tasks.isStopped && parts.directory.database.state?.file === file;
}

function pace({ tasks, statistics, settings }: ScrubParts, size: number): Promise<void> {
  statistics.scrubbedSize += size;
  return tasks.sleep(1000 * size / settings.bytesPerSecond);
}

function randomBelow(parts: ScrubParts, count: number): number {
  return new DataView(parts.options.entropy.fill(new Uint8Array(4)).buffer).getUint32(0) % count;
}

function messageOf(error: unknown): string {
  if (error instanceof DiskError || error instanceof BoltError) return error.message;
  throw error;
}

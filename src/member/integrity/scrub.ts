import { formatDuration } from "../../base/text/duration.ts";
import { DiskError } from "../../io/disk.ts";
import { BoltDatabase, BoltError, CHUNK_SIZE } from "../../storage/bolt/mod.ts";
import type { Core, MemberOptions } from "../core/mod.ts";
import { type Damage, verifyRows } from "./damage.ts";

/** The first pass begins this long after the start, when the member has caught up and its clients have filled the cache. */
const FIRST_PASS_DELAY_MS = 30_000;
/** Bytes per read, a multiple of CHUNK_SIZE. */
const SCRUB_READ_SIZE = 1024 * 1024;
/** Pause before the meta pages are read again, if a checkpoint was writing them. */
const META_RETRY_MS = 100;

export interface ScrubParts extends Core {
  readonly damage: Damage;
  readonly settings: NonNullable<MemberOptions["scrub"]>;
}

/**
 * Reads the whole database file slowly, in the background, to find damage before a client or a restart does. It bypasses the
 * value cache and the page cache.
 *
 * A pass begins at a random position and wraps around. So a member that always restarts before a pass ends still checks every
 * part of the file in time, and needs no record of where it was.
 */
export class Scrub {
  readonly #parts: ScrubParts;

  constructor(parts: ScrubParts) {
    this.#parts = parts;
  }

  async run(): Promise<void> {
    const { clock, log, statistics, directory: { database }, damage, settings: { intervalMs } } = this.#parts;
    const delayMs = Math.min(FIRST_PASS_DELAY_MS, intervalMs);
    for (let pauseMs = delayMs;;) {
      await this.#parts.tasks.sleep(pauseMs);
      const { state } = database;
      const startMs = clock.monotonicMs();
      pauseMs = delayMs;
      if (state === undefined) continue;
      if (state.compared === undefined) await this.#checkValues(state);
      else await this.#checkPages(state).then(() => this.#checkMetas(state));
      // A rewrite or a snapshot has replaced the file, so the pass begins again with the new one.
      if (!this.#isPresent(state)) continue;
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

  /** A file that we wrote has a checksum for every byte after its meta pages. */
  async #checkPages(state: BoltDatabase): Promise<void> {
    const buffer = new Uint8Array(Math.min(SCRUB_READ_SIZE, state.size));
    const count = Math.ceil(state.size / SCRUB_READ_SIZE);
    const first = this.#randomBelow(count);
    for (let i = 0; i < count && this.#isPresent(state); i++) {
      const position = (first + i) % count * SCRUB_READ_SIZE;
      const bytes = buffer.subarray(0, Math.min(SCRUB_READ_SIZE, state.size - position));
      const problem = await this.#read(bytes, position);
      const damaged = problem === undefined ? damagedSpanOf(state, bytes, position) : [0, bytes.length];
      if (damaged !== undefined) {
        await this.#report(state, position + damaged[0], position + damaged[1], problem ?? "a checksum does not match");
      }
      await this.#pace(bytes.length);
    }
  }

  /** A file that etcd wrote has no checksums until a checkpoint adds them. The store has those of its large values. */
  async #checkValues(state: BoltDatabase): Promise<void> {
    const { store } = this.#parts.keyspace;
    const { locations } = store;
    if (locations === undefined || locations.count === 0) return;
    const middleRow = locations.rowAt(this.#randomBelow(locations.count)) - 1;
    for (const [firstRow, lastRow] of [[middleRow, Infinity], [0, middleRow]]) {
      for (let row = firstRow; row < lastRow && this.#isPresent(state);) {
        const rows = store.writtenRows(row, SCRUB_READ_SIZE);
        if (rows.length === 0) break;
        row = rows.at(-1)!;
        await this.#pace(await verifyRows(store, rows));
      }
    }
  }

  /** Reads the meta pages and the checksums themselves, as a start would. */
  async #checkMetas({ file }: BoltDatabase): Promise<void> {
    const { directory: { database }, damage } = this.#parts;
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
      await this.#parts.tasks.sleep(META_RETRY_MS);
    }
  }

  /** Returns why the bytes could not be read. The file is held only meanwhile, or a replaced one would keep its disk space. */
  async #read(target: Uint8Array, position: number): Promise<string | undefined> {
    const held = this.#parts.directory.database.hold();
    try {
      return await held.readUncached(target, position) === target.length ? undefined : "the file ends too early";
    } catch (error) {
      return messageOf(error);
    } finally {
      // Nothing was written through it, so nothing is lost if it cannot be closed.
      await held.release().catch(() => {});
    }
  }

  async #report(state: BoltDatabase, start: number, end: number, problem: string): Promise<void> {
    const { damage } = this.#parts;
    // The values come first: a rewrite that this report starts could evict the only good copy of one.
    if (this.#isPresent(state)) await damage.verifyBetween(start, end);
    if (this.#isPresent(state)) damage.onFile(state.file, `bytes ${start} to ${end}: ${problem}`);
  }

  #isPresent({ file }: BoltDatabase): boolean {
    return !this.#parts.tasks.isStopped && this.#parts.directory.database.state?.file === file;
  }

  #pace(size: number): Promise<void> {
    const { statistics, settings } = this.#parts;
    statistics.scrubbedSize += size;
    return this.#parts.tasks.sleep(1000 * size / settings.bytesPerSecond);
  }

  #randomBelow(count: number): number {
    return new DataView(this.#parts.options.entropy.fill(new Uint8Array(4)).buffer).getUint32(0) % count;
  }
}

/** The offsets in `bytes` from the first chunk that does not match its checksum to the end of the last one. */
function damagedSpanOf({ compared }: BoltDatabase, bytes: Uint8Array, position: number): [number, number] | undefined {
  let span: [number, number] | undefined;
  for (let offset = 0; offset < bytes.length; offset += CHUNK_SIZE) {
    if (compared!.matches((position + offset) / CHUNK_SIZE, bytes, offset)) continue;
    span = [span?.[0] ?? offset, Math.min(offset + CHUNK_SIZE, bytes.length)];
  }
  return span;
}

function messageOf(error: unknown): string {
  if (error instanceof DiskError || error instanceof BoltError) return error.message;
  throw error;
}

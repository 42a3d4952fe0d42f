import { Backoff } from "../../base/time/backoff.ts";
import { formatDuration } from "../../base/text/duration.ts";
import type { File } from "../../io/disk.ts";
import type { Store, ValueDamage, ValueLocations } from "../../state/mvcc/mod.ts";
import { damagedValueText, shownKey } from "../database/mod.ts";
import type { IntegrityParts } from "./parts.ts";
import type { LostValue } from "./quarantine_record.ts";

/** Pause after a rewrite that failed. It doubles with each further failure, up to the maximum. */
const HEAL_RETRY_MS = 10_000;
const HEAL_RETRY_MS_MAX = 600_000;
/** Findings that are logged for one file: a disk that has failed would otherwise fill the server log. */
const LOGGED_FINDINGS_MAX = 100;

export interface DamageParts extends IntegrityParts {
  /** Called when a value that the state needs is neither in memory nor in the file. */
  readonly onLost: (value: LostValue) => void;
}

/**
 * Tracks and heals damage in the database file, whichever read has found it.
 *
 * A rewrite heals the file unless a value is lost: it copies only what the state needs, from memory where it can, and
 * verifies the rest. A lost value is a case for `Quarantine`.
 */
export class Damage {
  readonly #parts: DamageParts;
  /** The file in which damage was found last, and what has been logged about it. */
  #file: File | undefined;
  readonly #findings = new Set<string>();
  /** The most recent report of a lost value. */
  #loss: ValueDamage | undefined;
  #isHealing = false;

  constructor(parts: DamageParts) {
    this.#parts = parts;
  }

  /** The present file is known to be damaged. */
  get isKnown(): boolean {
    return this.#file !== undefined && this.#file === this.#parts.directory.database.state?.file;
  }

  /** Handles a failed read of a value. It runs inside that read, so anything that changes the store is deferred. */
  onValue(damage: ValueDamage): void {
    const { tasks, log, keyspace: { store }, directory: { database }, onLost } = this.#parts;
    const { row, key, main, sub, position, reason, hasCopy } = damage;
    const { locations } = store;
    const index = locations?.indexOf(row) ?? -1;
    // Ignore a failed read from a replaced state, a replaced file, or a state that is still being built.
    if (store.damagedCount === 0 || index < 0 || locations!.positionAt(index) !== position) return;
    if (this.#noteFinding(`value ${position} ${hasCopy}`)) {
      log.error(`a value in the database file is damaged${hasCopy ? "; its copy in memory is intact" : ""}`, {
        "key": shownKey(key),
        "revision": main,
        "path": database.path,
        "position": position,
        "error": reason,
      });
    }
    this.#heal();
    if (hasCopy) return;
    this.#loss = damage;
    const checksum = locations!.checksumAt(index);
    tasks.defer(() => onLost({ main, sub, checksum }));
  }

  /** Handles a failed read of `file`, or a checksum mismatch in it. */
  onFile(file: File, error: string): void {
    const { log, directory: { database } } = this.#parts;
    if (file !== database.state?.file) return;
    if (this.#noteFinding(error)) log.error("the database file is damaged", { "path": database.path, error });
    this.#heal();
  }

  /** Verifies the values in this byte range of the file. Damaged ones are reported, and their cached copies kept. */
  async verifyBetween(start: number, end: number): Promise<void> {
    const { store } = this.#parts.keyspace;
    if (store.locations !== undefined) await verifyRows(store, rowsBetween(store.locations, start, end));
  }

  /**
   * Reads these values again. Returns what is wrong with the first one that is still lost, or undefined if none is: a
   * read error may pass, and a compaction may have removed the revision.
   */
  async stillLost(values: readonly LostValue[]): Promise<string | undefined> {
    const { keyspace, directory: { database } } = this.#parts;
    for (const { main, sub, checksum } of values) {
      const { store } = keyspace;
      const row = rowOf(store, main, sub);
      const index = row === undefined ? -1 : store.locations?.indexOf(row) ?? -1;
      if (row === undefined || index < 0) continue;
      // etcd's files have no checksums, so after a restart only the recorded checksum shows that the value has changed.
      if (store.locations!.checksumAt(index) !== checksum) {
        const damage = { key: store.key(row), main, position: store.locations!.positionAt(index) };
        return `${database.path}: ${damagedValueText({ ...damage, reason: "it has changed since it was written" })}`;
      }
      const before = this.#loss;
      await verifyRows(store, [row]);
      if (this.#loss !== before) return `${database.path}: ${damagedValueText(this.#loss!)}`;
    }
    return undefined;
  }

  /** Notes a finding about the present file. Returns whether it is to be logged. */
  #noteFinding(finding: string): boolean {
    const { directory: { database }, statistics } = this.#parts;
    if (!this.isKnown) {
      this.#file = database.state?.file;
      this.#findings.clear();
      statistics.damagedFileCount++;
    }
    if (this.#findings.has(finding) || this.#findings.size === LOGGED_FINDINGS_MAX) return false;
    this.#findings.add(finding);
    return true;
  }

  #heal(): void {
    if (this.#isHealing || !this.isKnown) return;
    this.#isHealing = true;
    this.#parts.tasks.run(() => this.#rewriteUntilHealed().finally(() => this.#isHealing = false));
  }

  async #rewriteUntilHealed(): Promise<void> {
    const { tasks, log, directory, checkpointer, impairments, whenStarted } = this.#parts;
    await whenStarted;
    const backoff = new Backoff(HEAL_RETRY_MS, HEAL_RETRY_MS_MAX);
    for (let pauseMs = 0; this.isKnown;) {
      await tasks.sleep(pauseMs);
      pauseMs = HEAL_RETRY_MS;
      if (!this.isKnown || impairments.has("QUARANTINED")) continue;
      try {
        await checkpointer.rewriteNow();
        log.info("healed the database file by rewriting it; check the disk", { "path": directory.database.path });
      } catch (error) {
        tasks.throwIfStopped();
        pauseMs = backoff.next();
        log.warn("cannot heal the database file yet", {
          "error": (error as Error).message,
          "retry-in": formatDuration(pauseMs),
        });
      }
    }
  }
}

/** Reads these rows from the disk. The store reports those that are damaged. Returns their size. */
export async function verifyRows(store: Store, rows: readonly number[]): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const load = store.load(rows, "verify", resolve);
  if (!load.isDone) await promise;
  load.release();
  return load.size;
}

/** Returns the row of a revision, or undefined if it is compacted. */
function rowOf(store: Store, main: number, sub: number): number | undefined {
  let row = store.rowAtOrAfter(main);
  const isOfRevision = (): boolean => row < store.endRow && store.rowMain(row) === main;
  while (isOfRevision() && store.rowSub(row) !== sub) row = store.nextRow(row);
  return isOfRevision() ? row : undefined;
}

/**
 * Returns the rows whose file position is in [start, end), and the last row before `start`. It scans all locations,
 * because they are not ordered by position in a file that etcd wrote.
 */
function rowsBetween(locations: ValueLocations, start: number, end: number): number[] {
  const rows: number[] = [];
  let before = -1;
  for (let i = 0; i < locations.count; i++) {
    const position = locations.positionAt(i);
    if (position >= start && position < end) rows.push(locations.rowAt(i));
    else if (position < start && (before < 0 || position > locations.positionAt(before))) before = i;
  }
  return before < 0 ? rows : [locations.rowAt(before), ...rows];
}

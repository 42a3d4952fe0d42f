/** An archiver's hold on its archive: takes and checks the head, and says why the archiver may not write. */

import { type Condition, condition, conditionOf } from "../../base/conditions/condition.ts";
import { BACKUP_LAG_WARNING_MS } from "../../base/limits.ts";
import { endRangesAt, type Incarnation } from "../../cluster/membership/mod.ts";
import { DiskError } from "../../io/disk.ts";
import type { Archive } from "../archive.ts";
import type { Head } from "../heads.ts";
import { summarizeTimelines } from "../summary.ts";
import type { Timeline } from "../timeline.ts";
import { Discontinuity } from "./discontinuity.ts";
import type { BaseParts } from "./new_base.ts";
import type { Poll } from "./observer.ts";
import { type Claimant, decideSuccession, type Succession } from "./succession.ts";

/** `backup adopt` creates this empty file in the work directory, and the archiver removes it once it owns the archive. */
export const ADOPTION_NAME = "adopt";

export interface TenureParts extends BaseParts {
  /** The incarnation that the member's data directory records under that cluster ID. Default: none is known. */
  readonly recordedIncarnation?: (cluster: string) => Promise<Incarnation | undefined>;
}

export type Comparison = Pick<Claimant, "compared" | "match">;
/** The right to write the head that follows `previous`. */
export type Grant = Exclude<Succession, { kind: "refused" }> & {
  readonly previous: Head;
  readonly history: Incarnation;
};

export class Tenure {
  /** Says why the archiver writes nothing. */
  obstacle: Condition | undefined;
  /** This is set once the archive has vanished under the archiver, until an operator runs `backup adopt`. */
  loss: Condition | undefined;
  /** Whether an operator has asked this archiver to take the archive. */
  isAdopting = false;
  /** Whether the archive was last seen to have no timeline. */
  isEmpty = false;
  readonly #parts: TenureParts;
  readonly #archive: Archive;
  readonly #checkMs: number;
  readonly #silenceMs: number;
  /** The last head that named this archiver's timeline. */
  #head: Head | undefined;
  /** Whether this archiver has had a complete timeline, whose disappearance it would have to report. */
  #hasStored = false;
  /** These times are on the monotonic clock. */
  #silentSinceMs: number | undefined;
  #retryMs = -Infinity;
  #loggedMs = -Infinity;

  constructor(parts: TenureParts & { readonly intervalMs: number }, archive: Archive, checkMs: number) {
    this.#parts = parts;
    this.#archive = archive;
    this.#checkMs = checkMs;
    // A chunk follows a write within the interval, and an idle cluster gets a heartbeat at each check.
    this.#silenceMs = parts.intervalMs + 1.5 * checkMs;
  }

  /** Whether the archive should be consulted now. After an obstacle, that happens only once for each check. */
  get isDue(): boolean {
    return this.isAdopting || this.#parts.clock.monotonicMs() >= this.#retryMs;
  }

  async readAdoption(): Promise<void> {
    this.isAdopting = await this.#parts.disk.stat(this.#adoptionPath) !== undefined;
  }

  /** Call this once the archiver writes the head's timeline, so that the request cannot apply to a later conflict. */
  async endAdoption(): Promise<void> {
    if (!this.isAdopting) return;
    const { disk, log, workDirectory } = this.#parts;
    this.loss = undefined;
    try {
      await disk.remove(this.#adoptionPath);
      await disk.syncDirectory(workDirectory);
      log.info("this cluster owns the backup");
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /** Forgets how long the owner has been silent. An outage of the object store, for one, silences the owner too. */
  interrupt(): void {
    this.#silentSinceMs = undefined;
    this.#retryMs = -Infinity;
    this.isEmpty = false;
  }

  /** Forgets the obstacle too. Call it while another archiver is on duty, which may overcome it. */
  reset(): void {
    this.obstacle = undefined;
    this.interrupt();
  }

  /** Returns false if the archiver may not continue `timeline`, although its WAL does. Rejects with Discontinuity. */
  async resume(timeline: Timeline, poll: Poll): Promise<boolean> {
    const { folder } = timeline.name;
    const head = await this.#archive.heads.read();
    if (head.owner?.timeline === folder && head.owner.silenceMs >= this.#silenceMs) {
      this.#hold(head);
      return true;
    }
    const grant = await this.ask({ compared: folder, match: "same" }, () => Promise.resolve(poll), head);
    if (grant !== undefined) await this.take(grant, timeline);
    return grant !== undefined;
  }

  /** Returns undefined, and sets `obstacle`, if the archiver may not write. `observe` is called after the archive is read. */
  async ask(comparison: Comparison, observe: () => Promise<Poll>, head?: Head): Promise<Grant | undefined> {
    const { clock, rangesOf, recordedIncarnation } = this.#parts;
    const previous = head ?? await this.#archive.heads.read();
    const askedMs = clock.monotonicMs();
    const all = await summarizeTimelines(this.#archive, previous);
    this.isEmpty = all.length === 0;
    // The archiver may have stored a few more chunks after the deletion.
    const isDeleted = this.isEmpty || (previous.number === 0 && all.every(({ origin }) => origin === undefined));
    if (isDeleted && this.#hasStored) this.#noteLoss();
    const { status, run: { cluster } } = await observe();
    const { appliedIndex: index, term, revision } = status;
    const history = await recordedIncarnation?.(cluster) ?? { clusterId: cluster, marks: {}, ancestors: [] };
    const log = { ranges: endRangesAt(await rangesOf?.(status) ?? [], { index, term }), commit: index };
    const claimant = { ...comparison, history, log, revision, isAdopting: this.isAdopting };
    const succession = decideSuccession(previous, all, claimant);
    if (succession.kind === "refused") {
      const ownerId = previous.owner?.history.clusterId ?? all.find(({ role }) => role === "owner")?.name.cluster;
      const owner = ownerId === cluster
        ? "another history of this cluster"
        : `cluster ${ownerId ?? all[0].name.cluster}`;
      return this.#obstruct(condition("BACKUP_NOT_OWNED", { owner }), askedMs + this.#checkMs);
    }
    if (succession.kind === "after_silence") {
      const silenceMs = previous.owner?.silenceMs ?? this.#silenceMs;
      const dueMs = (this.#silentSinceMs ??= askedMs) + silenceMs;
      const waiting = condition("BACKUP_TAKEOVER_PENDING", { silenceMs });
      if (askedMs < dueMs) return this.#obstruct(waiting, Math.min(dueMs, askedMs + this.#checkMs));
    }
    this.obstacle = undefined;
    return { ...succession, previous, history };
  }

  /** Stores the head that names `timeline`. Rejects with Discontinuity if another archiver has stored one first. */
  async take({ previous, history: { clusterId, marks }, replaced, kept }: Grant, { name }: Timeline): Promise<void> {
    const isOther = (folder: string): boolean => folder !== name.folder;
    const head = await this.#archive.heads.take(previous, {
      history: { clusterId, marks },
      timeline: name.folder,
      replaced: replaced.filter(isOther),
      kept: kept.filter(isOther),
      silenceMs: this.#silenceMs,
    });
    if (head === undefined) throw new Discontinuity("shared", "another archiver has taken the backup");
    this.#hold(head);
  }

  /** Rejects with Discontinuity if another head has followed this archiver's. */
  async requireHead(): Promise<void> {
    this.#hasStored = true;
    if (await this.#archive.heads.isOutdated(this.#head!)) throw new Discontinuity("shared", "the head has changed");
  }

  /** Like `requireHead`, but also notices a head that is lost or damaged. */
  async checkHead(): Promise<void> {
    this.#hasStored = true;
    const { number, owner } = await this.#archive.heads.read();
    if (number !== this.#head!.number || owner?.timeline !== this.#head!.owner!.timeline) {
      throw new Discontinuity("shared", "the head has changed");
    }
  }

  get #adoptionPath(): string {
    return `${this.#parts.workDirectory}/${ADOPTION_NAME}`;
  }

  #hold(head: Head): void {
    this.#head = head;
    this.reset();
  }

  #noteLoss(): void {
    this.#hasStored = false;
    this.loss = conditionOf("BACKUP_VANISHED");
    this.#parts.log.error(`the archiver ${this.loss.text}`, { remedy: this.loss.remedy });
  }

  #obstruct(obstacle: Condition, retryMs: number): undefined {
    const { clock, log } = this.#parts;
    if (obstacle.code !== this.obstacle?.code || clock.monotonicMs() - this.#loggedMs >= BACKUP_LAG_WARNING_MS) {
      this.#loggedMs = clock.monotonicMs();
      log[obstacle.severity === "problem" ? "error" : "warn"](`the archiver ${obstacle.text}`, {
        remedy: obstacle.remedy,
      });
    }
    this.obstacle = obstacle;
    this.#retryMs = retryMs;
  }
}

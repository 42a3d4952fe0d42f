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
  /** Whether the head must still wait for a silence. The timeline may be stored meanwhile. */
  readonly isPending: boolean;
};

/** The ends of the timelines that an archiver waits for, and since when, on the monotonic clock, it has seen them. */
interface Silence {
  /** The cluster that waits. It changes if the member is restored again while `backup run` goes on. */
  readonly cluster: string;
  readonly ends: string;
  readonly sinceMs: number;
  /** Whether the archiver has seen other ends before, which shows that their cluster was running. */
  readonly hasGrown: boolean;
}

/** Why an archiver may not write a head now, and when it should ask again. */
interface Denial {
  readonly obstacle: Condition;
  readonly retryMs: number;
}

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
  /** The last head that named this archiver's timeline, or the one in force while `#unclaimed` is set. */
  #head: Head | undefined;
  /** The timeline that this archiver stores while it waits to write the head. */
  #unclaimed: { readonly timeline: Timeline; readonly poll: Poll } | undefined;
  /** Whether this archiver has had a complete timeline, whose disappearance it would have to report. */
  #hasStored = false;
  #silence: Silence | undefined;
  /** These times are on the monotonic clock. */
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

  /** Whether the head that was last read names this archiver's timeline. */
  get isOwner(): boolean {
    return this.#head !== undefined && this.#unclaimed === undefined;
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
    this.#silence = undefined;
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
    return await this.#claim(timeline, poll, head);
  }

  /** Returns undefined, and sets `obstacle`, if the archiver may not write. `observe` is called after the archive is read. */
  async ask(comparison: Comparison, observe: () => Promise<Poll>): Promise<Grant | undefined> {
    const verdict = await this.#decide(comparison, observe, await this.#archive.heads.read());
    if ("obstacle" in verdict) return this.#obstruct(verdict);
    this.obstacle = undefined;
    return verdict;
  }

  /** Writes a head for `timeline` if that is allowed, and returns whether the archiver may continue it. */
  async #claim(timeline: Timeline, poll: Poll, head: Head): Promise<boolean> {
    const comparison: Comparison = { compared: timeline.name.folder, match: "same" };
    const verdict = await this.#decide(comparison, () => Promise.resolve(poll), head);
    if ("obstacle" in verdict) {
      this.#obstruct(verdict);
      return false;
    }
    await this.take(verdict, timeline, poll);
    return true;
  }

  async #decide(comparison: Comparison, observe: () => Promise<Poll>, previous: Head): Promise<Grant | Denial> {
    const { clock, rangesOf, recordedIncarnation } = this.#parts;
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
      return { obstacle: notOwned(ownerId, cluster), retryMs: askedMs + this.#checkMs };
    }
    let isPending = false;
    if (succession.kind === "after_silence") {
      const { awaited = [] } = succession;
      const ends = awaited.map(({ endIndex, endMs }) => `${endIndex}@${endMs}`).join();
      if (this.#silence?.cluster !== cluster || this.#silence.ends !== ends) {
        this.#silence = { cluster, ends, sinceMs: askedMs, hasGrown: this.#silence?.cluster === cluster };
      }
      const silenceMs = previous.owner?.silenceMs ?? this.#silenceMs;
      const dueMs = this.#silence.sinceMs + silenceMs;
      isPending = askedMs < dueMs;
      if (isPending && this.#silence.hasGrown) {
        const obstacle = notOwned(awaited.at(-1)?.name.cluster, cluster);
        return { obstacle, retryMs: Math.min(dueMs, askedMs + this.#checkMs) };
      }
    }
    return { ...succession, previous, history, isPending };
  }

  /**
   * Stores the head that names `timeline`, or leaves that to `checkHead` if it is pending. Rejects with Discontinuity if
   * another archiver has stored one first.
   */
  async take(grant: Grant, timeline: Timeline, poll: Poll): Promise<void> {
    const { previous, history: { clusterId, marks }, replaced, kept } = grant;
    const { name } = timeline;
    if (grant.isPending) {
      this.#head = previous;
      this.#unclaimed = { timeline, poll };
      this.obstacle = undefined;
      return;
    }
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

  /** Like `requireHead`, but also notices a head that is lost or damaged, and writes a pending head that is due. */
  async checkHead(): Promise<void> {
    this.#hasStored = true;
    const head = await this.#archive.heads.read();
    const isSame = head.number === this.#head!.number && head.owner?.timeline === this.#head!.owner?.timeline;
    if (!isSame) throw new Discontinuity("shared", "the head has changed");
    if (this.#unclaimed !== undefined && !await this.#claim(this.#unclaimed.timeline, this.#unclaimed.poll, head)) {
      throw new Discontinuity("shared", "the cluster that this one was restored from still writes to the backup");
    }
  }

  get #adoptionPath(): string {
    return `${this.#parts.workDirectory}/${ADOPTION_NAME}`;
  }

  #hold(head: Head): void {
    this.#head = head;
    this.#unclaimed = undefined;
    this.reset();
  }

  #noteLoss(): void {
    this.#hasStored = false;
    this.loss = conditionOf("BACKUP_VANISHED");
    this.#parts.log.error(`the archiver ${this.loss.text}`, { remedy: this.loss.remedy });
  }

  #obstruct({ obstacle, retryMs }: Denial): undefined {
    const { clock, log } = this.#parts;
    if (obstacle.code !== this.obstacle?.code || clock.monotonicMs() - this.#loggedMs >= BACKUP_LAG_WARNING_MS) {
      this.#loggedMs = clock.monotonicMs();
      log.error(`the archiver ${obstacle.text}`, { remedy: obstacle.remedy });
    }
    this.obstacle = obstacle;
    this.#retryMs = retryMs;
  }
}

/** `ownerId` is undefined if the archive has several histories, and does not record which of them owns it. */
function notOwned(ownerId: string | undefined, cluster: string): Condition {
  if (ownerId === undefined) return condition("BACKUP_NOT_OWNED", { owner: "one of several other histories" });
  const owner = ownerId === cluster ? "another history of this cluster" : `cluster ${ownerId}`;
  return condition("BACKUP_NOT_OWNED", { owner });
}

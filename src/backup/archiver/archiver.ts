/**
 * Copies a member's WAL into an archive, and its database at intervals. A timeline is the backup of one Raft log.
 *
 * Every member of a cluster may have an archiver, and the leader's does the work. If the leader has no archiver, another
 * one takes over after a while. Two that continue one timeline at once store the same committed entries, which is
 * harmless. Two could also each begin a timeline, so an archiver checks the archive again before it completes a first
 * base.
 *
 * An archiver learns from the archive where to continue. It continues the newest timeline if the member's WAL is
 * provably the same log, and the timeline is intact. Otherwise it begins a new timeline, with a base (database copy).
 * It does either only while its cluster owns the archive, or waits to take it over (tenure.ts, succession.ts).
 */

import { formatDuration } from "../../base/text/duration.ts";
import { BACKUP_LAG_WARNING_MS } from "../../base/limits.ts";
import type { Entropy } from "../../io/entropy.ts";
import { ObjectsError } from "../../io/objects.ts";
import { LogGoneError, WalError, type WalPosition } from "../../storage/wal/mod.ts";
import { Archive } from "../archive.ts";
import { Discontinuity } from "./discontinuity.ts";
import { BackupError, isDamage, KeyError } from "../error.ts";
import type { Origin } from "../format.ts";
import { parseManifestName, parseTimelineName, timelineName } from "../names.ts";
import { completeBase, completeLaterBase, copyPathOf, type NewBase, removePieces, uploadBase } from "./new_base.ts";
import { KeyRotation, type KeyRotationParts } from "./key_rotation.ts";
import { Lateness } from "./lateness.ts";
import { DECISION_MS, type MemberRun, Observer, type Poll } from "./observer.ts";
import { appliedOf, findEnd, openCursor, resume } from "./resume.ts";
import { removeExpired } from "./retention.ts";
import { RetentionGrace, type RetentionGraceParts } from "./retention_grace.ts";
import type { ArchiverMetrics } from "./metrics.ts";
import { Scrubber } from "./scrubber.ts";
import { Standby } from "./standby.ts";
import { Timeline } from "../timeline.ts";
import { type Comparison, Tenure, type TenureParts } from "./tenure.ts";
import { spaceLack, Upkeep } from "./upkeep.ts";
import { Writer } from "./writer.ts";

/** The number of `intervalMs` periods between checks of the archive. CHECK_MS caps the resulting time. */
const CHECK_INTERVALS = 6;
const CHECK_MS = 60_000;
/** The interval between listings of all bases and verifications, which the metrics need. */
const SURVEY_MS = 600_000;
/** The pause after a failed base upload. It is also the period in which at most TIMELINES_MAX timelines may begin. */
const BASE_PAUSE_MS = 600_000;
const TIMELINES_MAX = 5;
/** How often one round may run into a discontinuity before it gives up. */
const ATTEMPTS_MAX = 3;
/** How long the last round waits for a quorum to confirm the member's state. The cluster may be stopping too. */
const LAST_CONFIRM_MS = 200;

export interface ArchiverOptions extends KeyRotationParts, RetentionGraceParts, TenureParts {
  readonly entropy: Entropy;
  /** How long entries are collected before they are stored as one chunk. */
  readonly intervalMs: number;
  readonly baseIntervalMs: number;
  /** A new base is also due once the WAL archived since the last base exceeds both that base's size and this size. */
  readonly baseLogSize: number;
}

/** Why a timeline cannot be continued. `compared` is its folder, if the cluster has one. */
interface Mismatch {
  readonly cause: Discontinuity;
  readonly compared?: string;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #archive: Archive;
  readonly #observer: Observer;
  readonly #tenure: Tenure;
  readonly #lateness: Lateness;
  readonly #grace: RetentionGrace;
  /** Undefined if the archive is not encrypted. */
  readonly #rotation: KeyRotation | undefined;
  readonly #checkMs: number;
  #standby: Standby;
  #isOnDuty = false;
  /** Set if another archiver is stuck. This one then stores its next chunk at once, so that the other yields. */
  #isOvertaking = false;
  /**
   * Set if another archiver has stored a chunk first. The leader's then stores its next one at once, because a former
   * leader's archiver could otherwise win every race, and never yield.
   */
  #isOutrun = false;
  /** `ms` is the newest time that the backup can restore. `sinceMs` is when `ms` last changed (monotonic clock). */
  #restorable = { ms: 0, sinceMs: Infinity };
  #writer: Writer | undefined;
  /** The most recently opened writer, even if it is closed. It is cleared if its timeline cannot be continued. */
  #previous: Writer | undefined;
  /** The timelines that must not be continued, by their folders, and why. */
  readonly #abandoned = new Map<string, Discontinuity>();
  /** The run of the member whose WAL was last compared with a timeline. */
  #comparedRun: MemberRun | undefined;
  /** The folder of the newest timeline when this archiver began to write. A newer one is another archiver's. */
  #newestFolder: string | undefined;
  /** The random suffix of the next timeline's name. It outlives failed attempts, so that they share a folder. */
  #random: string | undefined;
  #begunMs: number[] = [];
  #scrubber: Scrubber | undefined;
  #checkedMs = -Infinity;
  #survey = { firstMs: 0, verifiedMs: 0, atMs: -Infinity };
  readonly #upkeep = new Upkeep();
  #uploaded: NewBase | undefined;
  /** A base from an earlier release, whose WAL lacks pointers (pointers.ts). If it is the newest, a new one is due. */
  #unpointedBase = "";
  #nextBaseMs = -Infinity;
  #warnedMs = -Infinity;

  constructor(options: ArchiverOptions) {
    const { intervalMs } = options;
    this.#options = options;
    this.#archive = new Archive(options);
    this.#observer = new Observer(options);
    this.#lateness = new Lateness(options);
    this.#grace = new RetentionGrace(options);
    this.#checkMs = Math.min(CHECK_INTERVALS * intervalMs, CHECK_MS);
    this.#tenure = new Tenure(options, this.#archive, this.#checkMs);
    const { keyring } = this.#archive;
    this.#rotation = keyring && new KeyRotation(options, this.#archive, keyring, this.#checkMs);
    this.#standby = this.#newStandby();
  }

  get statistics(): ArchiverMetrics {
    const end = this.#isOnDuty ? (this.#writer ?? this.#previous)?.end : undefined;
    const run = this.#observer.last?.run;
    const { clock, intervalMs } = this.#options;
    const unstoredMs = run?.notes.ageAfter(end === undefined ? 0 : run.holdIndex) ?? 0;
    // The restorable time should advance even in an idle cluster, which gets a heartbeat at each check.
    const stillMs = clock.monotonicMs() - this.#restorable.sinceMs;
    const isOverdue = stillMs > intervalMs + 2 * this.#checkMs;
    return {
      isOnDuty: this.#isOnDuty,
      timeline: end?.timeline.name.id ?? "",
      firstMs: end === undefined ? 0 : this.#survey.firstMs,
      restorableMs: end?.vouched.note[2] ?? 0,
      lagMs: this.#isOnDuty && this.#tenure.obstacle === undefined ? Math.max(unstoredMs, isOverdue ? stillMs : 0) : 0,
      lagSize: this.#writer?.pendingSize ?? 0,
      baseMs: end?.base.ms ?? 0,
      verifiedMs: end === undefined ? 0 : this.#survey.verifiedMs,
      isEmpty: this.#isOnDuty && this.#tenure.isEmpty,
      obstacle: this.#tenure.obstacle,
      loss: this.#tenure.loss,
      isUpkeepFailing: this.#isOnDuty && this.#upkeep.isFailing,
      spaceWarning: this.#isOnDuty ? this.#upkeep.spaceWarning : undefined,
      retentionWarning: this.#grace.warning,
      keyWarning: this.#rotation?.warning,
    };
  }

  /** The last entry that this archiver has stored or continued from; 0 if there is none. */
  get storedIndex(): number {
    return (this.#writer ?? this.#previous)?.end.position.index ?? 0;
  }

  /** Polls the member without using the object store. Call it every second while a round runs or awaits a retry. */
  async observe(): Promise<void> {
    this.#reviewLag();
    await this.#observer.observe();
  }

  /** Polls the member, and stores what is due. After a rejection it may be called again. */
  async round(): Promise<void> {
    try {
      await this.#withRetries(() => this.#work());
    } catch (error) {
      if (error instanceof ObjectsError) this.#tenure.interrupt();
      throw error;
    } finally {
      this.#reviewLag();
    }
  }

  /**
   * Stores everything that the member has committed, even if it is a follower or has exited: it may have acknowledged
   * writes that no other archiver will see. Returns whether the member responded. Rejects if entries remain.
   */
  async finish(): Promise<boolean> {
    let hasResponded = false;
    const cause = await this.#withRetries(async () => {
      const fresh = await this.#observer.observe(LAST_CONFIRM_MS).catch(() => undefined);
      hasResponded = fresh !== undefined;
      const poll = fresh ?? await this.#observer.observeStopped();
      if (poll === undefined) return;
      if (this.#writer?.run !== poll.run) await this.#retire();
      this.#writer ??= await this.#beginForLastRound(poll);
      await this.#storeLog(appliedOf(poll.status), 0);
      if (!hasResponded) await this.#drain();
      const missing = poll.status.appliedIndex - (this.#writer?.end.position.index ?? Infinity);
      if (missing > 0) throw new BackupError(`${missing} applied entries are not stored yet`);
      // A failure is ignored, because restoring the writes does not need the heartbeat.
      if (this.#writer !== undefined) await this.#storeHeartbeat(this.#writer).catch(() => {});
    });
    if (cause !== undefined) throw new BackupError(cause.message);
    return hasResponded;
  }

  /** Waits for background work, and closes the WAL. */
  async close(): Promise<void> {
    await this.#upkeep.running;
    await this.#closeWriter();
  }

  async #work(): Promise<void> {
    // A copy of the database that a killed archiver left would occupy the disk until the next base.
    if (this.#observer.last === undefined) await this.#options.disk.remove(copyPathOf(this.#options));
    const poll = await this.#observer.observe().catch(async (error) => {
      await this.#drain().then(() => this.#writer?.requireEnd()).catch((reason) => {
        // Another archiver has taken over, so this one no longer reports a lag.
        if (reason instanceof Discontinuity && reason.kind === "shared") this.#isOnDuty = false;
        throw reason;
      });
      throw error;
    });
    await this.#grace.save();
    if (this.#writer?.run !== poll.run) await this.#retire();
    await this.#rotation?.review(poll);
    if (this.#writer === undefined) this.#rotation?.standBy();
    await this.#tenure.readAdoption();
    const isWanted = poll.status.isLeader || this.#writer !== undefined || this.#isOvertaking ||
      this.#tenure.isAdopting;
    if (isWanted) this.#standby = this.#newStandby();
    else this.#isOnDuty = false;
    this.#isOnDuty = isWanted || await this.#standby.isNeeded(poll);
    if (!this.#isOnDuty) return this.#tenure.reset();
    const writer = this.#writer ??= this.#tenure.isDue ? await this.#begin(poll) : undefined;
    if (writer === undefined) {
      // A takeover begins with a base, so the WAL up to here is not needed.
      if (this.#tenure.obstacle !== undefined) this.#release(poll);
      return;
    }
    if (this.#tenure.isAdopting) {
      await this.#tenure.checkHead();
      await this.#tenure.endAdoption();
    }
    const { status, run } = this.#observer.last!;
    if (run !== writer.run) return;
    const isUrgent = this.#isOvertaking || (this.#isOutrun && status.isLeader);
    const { position } = writer.end;
    await this.#storeLog(appliedOf(status), isUrgent ? 0 : this.#options.intervalMs);
    if (writer.end.position.index > position.index) this.#isOutrun = false;
    if (this.#isOvertaking) await this.#storeHeartbeat(writer);
    this.#isOvertaking = false;
    await this.#check(writer);
    await this.#considerBase(writer);
    if (this.#tenure.isOwner) await this.#rotation?.advance(this.#observer.last!, this.#upkeep);
    await this.#surveyTimeline(writer.end.timeline);
  }

  /** Runs `work`, and repeats it with a new writer after a discontinuity. Returns the discontinuity if it persists. */
  async #withRetries(work: () => Promise<void>): Promise<Discontinuity | undefined> {
    for (let count = 1;; count++) {
      try {
        await work();
        this.#lateness.reset();
        return undefined;
      } catch (error) {
        const cause = this.#discontinuityOf(error);
        if (cause.isTemporary) {
          await this.#lateness.note(cause);
          return cause;
        }
        const writer = this.#writer;
        await this.#closeWriter();
        this.#isOvertaking = cause.kind === "stuck";
        this.#isOutrun = cause.kind === "shared";
        if (writer !== undefined && cause.kind !== "shared" && cause.kind !== "stuck") {
          this.#abandon(writer.end.timeline, cause);
        }
        if (count === ATTEMPTS_MAX) return cause;
      }
    }
  }

  /** Converts an error into a discontinuity of the timeline. Any other failure is rethrown. */
  #discontinuityOf(error: unknown): Discontinuity {
    if (error instanceof LogGoneError || error instanceof WalError) {
      if (this.#writer === undefined) throw error;
      return new Discontinuity("gap", error.message);
    }
    if (isDamage(error)) return new Discontinuity("damage", error.message);
    if (!(error instanceof Discontinuity)) throw error;
    return this.#lateness.judge(error);
  }

  #abandon({ name: { folder } }: Timeline, cause: Discontinuity): void {
    this.#abandoned.set(folder, cause);
    if (this.#previous?.end.timeline.name.folder === folder) this.#previous = undefined;
  }

  /** Stores the entries that the WAL shows as committed, when the member is unreachable or has restarted. */
  async #drain(): Promise<void> {
    await this.#storeLog(undefined, 0);
  }

  async #storeLog(applied: WalPosition | undefined, delayMs: number): Promise<void> {
    await this.#writer?.storeLog(applied, delayMs, () => this.#tenure.requireHead());
  }

  async #storeHeartbeat(writer: Writer): Promise<void> {
    await this.#tenure.requireHead();
    await writer.storeHeartbeat();
  }

  /** Drains and closes a writer from before the member restarted. The next writer may continue the same timeline. */
  async #retire(): Promise<void> {
    try {
      await this.#drain();
    } catch (error) {
      this.#discontinuityOf(error);
    }
    // Allow a new base at once: if the last upload failed, the member's restart is the likely reason.
    if (this.#writer !== undefined) this.#nextBaseMs = -Infinity;
    await this.#closeWriter();
  }

  async #closeWriter(): Promise<void> {
    const writer = this.#writer;
    if (writer === undefined) return;
    this.#writer = undefined;
    this.#previous = writer;
    await writer.close();
  }

  /** Returns undefined if this cluster does not own the archive. */
  async #begin(poll: Poll): Promise<Writer | undefined> {
    await this.#archive.begin();
    const found = await this.#resume(poll, DECISION_MS);
    return found === undefined || found instanceof Writer ? found : await this.#beginTimeline(found);
  }

  #release({ run, status }: Poll): void {
    this.#previous = undefined;
    run.holdIndex = status.appliedIndex;
    run.notes.dropTo(status.appliedIndex);
  }

  /** Opens a writer at shutdown. A standby archiver only completes an existing timeline, or returns undefined. */
  async #beginForLastRound(poll: Poll): Promise<Writer | undefined> {
    const isOnDuty = poll.status.isLeader || this.#isOnDuty;
    const refusal = (): BackupError => new BackupError(`the archiver ${this.#tenure.obstacle!.text}`);
    if (isOnDuty && poll.status.isCurrent) return await this.#begin(poll) ?? Promise.reject(refusal());
    await this.#archive.begin();
    try {
      const found = await this.#resume(poll, undefined);
      if (found instanceof Writer) return found;
      const { message } = found?.cause ?? refusal();
      if (isOnDuty) throw new BackupError(message);
      // Give up on these entries: waiting would not help, and the leader's archiver will begin a new timeline.
      this.#options.log.warn("cannot add this member's last entries to the backup", { "reason": message });
      return undefined;
    } catch (error) {
      if (error instanceof Discontinuity && error.kind === "behind") return undefined;
      throw error;
    }
  }

  /**
   * Continues the cluster's newest timeline, or the head's if the newest may be of a copy with the same ID. Otherwise returns the
   * reason for a new timeline, or undefined if another cluster owns the archive. A member that seems to be behind the
   * timeline gets `waitMs` to confirm that it is current.
   */
  async #resume(poll: Poll, waitMs: number | undefined): Promise<Writer | Mismatch | undefined> {
    const { run } = poll;
    // A member that has restarted may have another data directory, whose log has not diverged.
    for (const [folder, { kind }] of run === this.#comparedRun ? [] : this.#abandoned) {
      if (kind === "diverged") this.#abandoned.delete(folder);
    }
    this.#comparedRun = run;
    const { timeline: newest } = await this.#archive.newestTimeline(run.cluster);
    this.#newestFolder = newest?.name.folder;
    if (newest === undefined) return { cause: new Discontinuity("first", "the cluster has no timeline yet") };
    let timeline = newest;
    let found = await this.#resumeTimeline(timeline, poll, waitMs);
    if (found instanceof Discontinuity && (found.kind === "diverged" || found.kind === "gap")) {
      const named = parseTimelineName((await this.#archive.heads.read()).owner?.timeline ?? "");
      if (named?.cluster === run.cluster && named.folder < newest.name.folder) {
        this.#abandon(newest, found);
        timeline = new Timeline(this.#options, named);
        found = await this.#resumeTimeline(timeline, poll, waitMs);
      }
    }
    if (!(found instanceof Discontinuity)) return found;
    this.#abandon(timeline, found);
    return { cause: found, compared: timeline.name.folder };
  }

  async #resumeTimeline(
    timeline: Timeline,
    poll: Poll,
    waitMs: number | undefined,
  ): Promise<Writer | Discontinuity | undefined> {
    const { folder, id } = timeline.name;
    if (this.#abandoned.has(folder)) return this.#abandoned.get(folder);
    const previous = this.#previous?.end.timeline.name.folder === folder ? this.#previous : undefined;
    try {
      const found = await findEnd(timeline, previous?.checkedIndex ?? Infinity);
      // If the timeline seems to be ahead of the member, poll again: the status may just predate the listing.
      const endsLater = poll.status.appliedIndex < found.end.position.index;
      const latest = endsLater && waitMs !== undefined
        ? await this.#observer.observe(waitMs)
        : { ...poll, status: { ...poll.status, isCurrent: false } };
      if (previous === undefined && await this.#archive.register(timeline, found.end.base)) {
        this.#unpointedBase = found.end.base.name;
      }
      const writer = await resume(this.#options, found, latest);
      let isOwned = false;
      try {
        isOwned = await this.#tenure.resume(timeline, latest);
      } finally {
        if (!isOwned) await writer.close();
      }
      if (!isOwned) return undefined;
      if (previous === undefined) this.#survey.atMs = this.#checkedMs = -Infinity;
      this.#options.log.info("continuing the backup", { "timeline": id, "entry": found.end.position.index });
      return writer;
    } catch (error) {
      if (error instanceof LogGoneError || error instanceof WalError) return new Discontinuity("gap", error.message);
      const cause = this.#discontinuityOf(error);
      if (cause.isTemporary || cause.kind === "shared") throw cause;
      return cause;
    }
  }

  /** Returns undefined if this cluster does not own the archive. */
  async #beginTimeline({ cause: { kind, message }, compared }: Mismatch): Promise<Writer | undefined> {
    const { clock, entropy, log } = this.#options;
    this.#previous = undefined;
    this.#begunMs = this.#begunMs.filter((ms) => clock.monotonicMs() - ms < BASE_PAUSE_MS);
    if (this.#begunMs.length >= TIMELINES_MAX) {
      throw new BackupError(`${message}; waiting, because ${TIMELINES_MAX} timelines began in the last few minutes`);
    }
    // Wait for a running base upload, which uses the same local file for its copy of the database.
    await this.#upkeep.running;
    const comparison: Comparison = { compared, match: kind === "diverged" ? "different" : "unknown" };
    const ask = () => this.#tenure.ask(comparison, () => this.#observer.observeCurrent());
    const grant = await ask();
    if (grant === undefined) return undefined;
    const before = await this.#observer.observeCurrent();
    const { run } = before;
    run.holdIndex = before.status.appliedIndex;
    const random = this.#random ??= entropy.fill(new Uint8Array(3)).toHex();
    const others = (await this.#archive.timelines(run.cluster)).filter(({ name }) => !name.folder.endsWith(random));
    const timeline = new Timeline(
      this.#options,
      timelineName(run.cluster, (others.at(-1)?.name.number ?? 0) + 1, random),
    );
    const isNewLog = grant.logId === undefined && others.some(({ name }) => grant.replaced.includes(name.folder));
    const reason = isNewLog ? "diverged" : kind as Origin["reason"];
    const history = await this.#options.recordedIncarnation?.(run.cluster);
    const logId = grant.logId ?? (reason === "diverged" ? timeline.name.id : "");
    // Nothing is archived without this base, so the cause shows at once.
    const lack = this.#upkeep.spaceWarning = await spaceLack(this.#options, before);
    if (lack !== undefined) throw new BackupError(`${this.#options.workDirectory} ${lack.text}`);
    const { manifest: base, poll } = await uploadBase(this.#options, this.#observer, before, timeline, {
      reason,
      previousCluster: "",
      history,
      logId,
    });
    // Do not reuse this folder name: the next upload may create the timeline even if its response is lost.
    this.#random = undefined;
    try {
      // During the upload, another archiver may have begun a timeline, or a silent owner may have returned.
      const confirmed = await ask();
      if (confirmed?.previous.number !== grant.previous.number) {
        throw new Discontinuity("shared", "another archiver has written to the backup");
      }
      await this.#tenure.take(confirmed, timeline, poll);
    } catch (error) {
      await removePieces(timeline, base.name).catch(() => {});
      throw error;
    }
    await completeBase(this.#options, timeline, base);
    this.#begunMs.push(clock.monotonicMs());
    await this.#archive.register(timeline, base);
    this.#abandoned.clear();
    this.#newestFolder = timeline.name.folder;
    this.#lateness.reset();
    this.#checkedMs = clock.monotonicMs();
    this.#survey.atMs = -Infinity;
    log[reason === "first" ? "info" : "warn"]("began a new timeline", {
      "timeline": timeline.name.id,
      "reason": message,
    });
    this.#removeExpired(timeline);
    return new Writer(run, await openCursor(this.#options, poll, base.index), {
      timeline,
      base,
      logSize: 0,
      position: { index: base.index, term: base.term, link: base.link },
      ranges: base.ranges!,
      revision: base.revision,
      vouched: poll.moment,
      breaks: [],
      heartbeat: undefined,
      lastName: "",
    });
  }

  /** Periodically checks that the timeline's end can be restored. Only then does an idle cluster get a heartbeat. */
  async #check(writer: Writer): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#checkedMs < this.#checkMs) return;
    const { timeline, base, position } = writer.end;
    await this.#archive.begin().catch(async (error) => {
      // The writer would go on adding chunks with a key that the archive no longer has.
      if (error instanceof KeyError) await this.#closeWriter();
      throw error;
    });
    await this.#tenure.checkHead();
    await writer.requireEnd();
    const newest = (await this.#archive.newestTimeline(writer.run.cluster)).timeline?.name.folder ?? "";
    if (newest > (this.#newestFolder ?? "")) throw new Discontinuity("shared", `another archiver has begun ${newest}`);
    if (this.#scrubber?.base.name !== base.name) this.#scrubber = new Scrubber(timeline, base);
    await this.#scrubber.check(position.index);
    await writer.storeHeartbeat();
    this.#checkedMs = nowMs;
  }

  /** Starts or completes a new base when one is due. The upload runs in the background, and does not delay the log. */
  async #considerBase(writer: Writer): Promise<void> {
    const { baseIntervalMs, baseLogSize, clock, log } = this.#options;
    const { timeline, base, position, logSize } = writer.end;
    if (this.#upkeep.running !== undefined) return;
    if (this.#uploaded !== undefined) {
      const { manifest, poll } = this.#uploaded;
      // Discard the uploaded base if the member has restarted, since it may have come back with a different Raft log.
      if (poll.run === writer.run && manifest.name.startsWith(`${timeline.name.folder}/`)) {
        // Wait until the archived log reaches the base. Otherwise entries before the base would appear to be missing.
        if (manifest.current[0] > position.index) return;
        await completeLaterBase(this.#options, timeline, base, manifest);
        writer.setBase(manifest);
        this.#survey.atMs = -Infinity;
        this.#removeExpired(timeline);
      }
      this.#uploaded = undefined;
      return;
    }
    const isOld = Math.abs(clock.wallMs() - base.ms) >= baseIntervalMs || base.name === this.#unpointedBase;
    const poll = this.#observer.last!;
    const nowMs = clock.monotonicMs();
    const isDue = (isOld || logSize > Math.max(baseLogSize, base.size)) && nowMs >= this.#nextBaseMs;
    // A lack of space is not a failure, so there is no pause: every round measures the disk again.
    const lack = isDue ? await spaceLack(this.#options, poll) : undefined;
    if (this.#upkeep.noteLack(lack, nowMs)) log.warn("cannot store a new base", { "error": lack!.text });
    if (!isDue || lack !== undefined || poll.run !== writer.run) return;
    this.#upkeep.start("base", async () => {
      this.#uploaded = await uploadBase(this.#options, this.#observer, poll, timeline, base.origin);
    }, (error) => {
      this.#nextBaseMs = clock.monotonicMs() + BASE_PAUSE_MS;
      log.warn("failed to store a new base; the previous base and the WAL after it remain", { "error": error.message });
    });
  }

  #removeExpired(timeline: Timeline): void {
    const { log } = this.#options;
    if (this.#grace.postponesRemoval()) return;
    this.#upkeep.start("removal", async () => {
      await removeExpired(this.#archive, timeline, this.#options);
      this.#survey.atMs = -Infinity;
    }, (error) => log.warn("failed to remove old backups", { "error": error.message }));
  }

  async #surveyTimeline(timeline: Timeline): Promise<void> {
    const atMs = this.#options.clock.monotonicMs();
    // An operator expects the first verification to show soon.
    if (atMs - this.#survey.atMs < (this.#survey.verifiedMs === 0 ? this.#checkMs : SURVEY_MS)) return;
    const verified = await timeline.verified({ orRead: true });
    const bases = (await timeline.list("base/")).flatMap(({ name }) => parseManifestName(name) ?? []);
    const verifiedMs = bases.findLast(({ index }) => verified.includes(index))?.ms ?? 0;
    this.#survey = { firstMs: bases[0]?.ms ?? 0, verifiedMs, atMs };
  }

  #newStandby(): Standby {
    const { clock, entropy, intervalMs } = this.#options;
    return new Standby({ clock, entropy, intervalMs, archive: this.#archive, heartbeatMs: this.#checkMs });
  }

  #reviewLag(): void {
    const { clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    const ms = this.statistics.restorableMs;
    if (ms !== this.#restorable.ms) this.#restorable = { ms, sinceMs: ms === 0 ? Infinity : nowMs };
    const { lagMs } = this.statistics;
    if (lagMs < BACKUP_LAG_WARNING_MS || nowMs - this.#warnedMs < BACKUP_LAG_WARNING_MS) return;
    this.#warnedMs = nowMs;
    log.warn("the backup is behind", { "lag": formatDuration(lagMs), "archive": this.#archive.address });
  }
}

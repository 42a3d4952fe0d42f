import { assert, AssertionError } from "../../base/assert.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { type DamagedValueError, DataDirectoryError } from "../../storage/error.ts";
import type { Damage } from "./damage.ts";
import * as rules from "./decide.ts";
import type { Judgement, Majority } from "./majority.ts";
import type { IntegrityParts, RepairResponse } from "./parts.ts";
import { LOST_VALUES_MAX, type LostValue, QuarantineFile } from "./quarantine_record.ts";
import { MajorityMismatchError, OwnMismatchError, type StateRebuild } from "./state_rebuild.ts";

/** Any client of the peer port can make a member compare all its data with the others, but only once in this time. */
const STATE_JUDGEMENT_PAUSE_MS = 10_000;
const REPAIR_RETRY_MS = 10_000;

export interface QuarantineParts extends IntegrityParts {
  readonly majority: Majority;
  readonly rebuild: StateRebuild;
  readonly damage: Damage;
}

/** Holds the state of the quarantine, and executes the actions that `decide` returns. */
export class Quarantine {
  readonly #parts: QuarantineParts;
  readonly #file: QuarantineFile;
  #state: rules.QuarantineState = "serving";
  /** The comparison that serves all reports which arrive meanwhile, and when the last one ended. */
  #comparison: Promise<RepairResponse> | undefined;
  #comparedMs = -Infinity;
  /** Describes the damaged value that most recently kept an entry from being applied. */
  #breakage = "";
  /** Why the last attempt at a repair failed. */
  obstacle: string | undefined;

  constructor(parts: QuarantineParts) {
    this.#parts = parts;
    this.#file = new QuarantineFile(parts);
  }

  get isOn(): boolean {
    return this.#state !== "serving";
  }

  /** Why this member stays in quarantine until an operator acts, and what to do; undefined if it does not. */
  get advice(): string | undefined {
    const hold = this.isOn ? rules.holdOf(this.#facts) : undefined;
    return hold && rules.HOLD_TEXTS[hold];
  }

  /** A member that stopped in quarantine starts in it. Call it before anything is served. Rejects with DiskError. */
  async load(): Promise<void> {
    await this.#file.load();
    if (this.#file.record.isOver) return;
    this.#parts.log.warn(
      "this member was in quarantine when it stopped; it serves no clients until its data is verified",
    );
    this.#begin("suspected");
  }

  /** Resolves when the writes of the quarantine record that were requested so far have ended. */
  settled(): Promise<void> {
    return this.#file.settled();
  }

  /** Compares this member with all peers, and stops serving if a quorum of them holds other data. */
  async examine(): Promise<Judgement> {
    const { majority, wholeState, log } = this.#parts;
    const judgement = await majority.judge(wholeState);
    if (judgement.kind !== "different" || this.isOn) return judgement;
    const { members, hash, ownHash } = judgement;
    log.error("this member's data differs from that of the majority; it is in quarantine and serves no clients", {
      "hash": ownHash.hash,
      "revision": ownHash.hashRevision,
      "majority-hash": hash.hash,
      "majority-revision": hash.hashRevision,
      "majority": members.map(idText).join(","),
    });
    await this.#enter(undefined);
    return judgement;
  }

  /**
   * Handles a peer's report that this member's data differs. The member verifies the report, so that no single peer can
   * make it give up sound data.
   */
  onReport(): Promise<RepairResponse> {
    const { nowMs, hasJoined, log } = this.#parts;
    if (this.isOn) return Promise.resolve("accepted");
    // A member that has not joined serves no client, and FirstContact has reported the difference.
    if (!hasJoined() || nowMs() < this.#comparedMs + STATE_JUDGEMENT_PAUSE_MS) return Promise.resolve("unknown");
    const reported = "a peer reported that this member's data differs";
    return this.#comparison ??= this.examine().then((judgement) => {
      if (judgement.kind === "same") log.info(`${reported}, but it matches that of the majority`);
      if (judgement.kind === "same" || judgement.kind === "different") return "accepted";
      log.warn(`${reported}; the comparison was inconclusive`, { "reason": judgement.reason });
      return judgement.kind === "disputed" ? "refused" : "unknown";
    }, () => "unknown" as const).finally(() => {
      this.#comparison = undefined;
      this.#comparedMs = nowMs();
    });
  }

  /** Enters quarantine for an unreadable value, and records it, so that every later start checks it before serving. */
  onLost(value: LostValue): void {
    if (!this.isOn) return void this.#enter([value]);
    const { lost } = this.#file.record;
    if (lost === undefined || lost.length === LOST_VALUES_MAX) return;
    if (lost.some(({ main, sub }) => main === value.main && sub === value.sub)) return;
    void this.#file.update({ lost: [...lost, value] });
  }

  /** Enters quarantine because an entry could not be applied. Throws `error` if there is no other member. */
  onBroken(error: DamagedValueError): void {
    const { log, peerIds } = this.#parts;
    if (peerIds().length === 0) throw error;
    this.#breakage = error.finding;
    log.error(
      "a committed entry needs a damaged value; this member keeps voting, and applies no writes until it is repaired",
      { "error": error.finding },
    );
    if (!this.isOn) void this.#enter([]);
  }

  async #enter(lost: readonly LostValue[] | undefined): Promise<void> {
    const { tasks, log, statistics } = this.#parts;
    if (tasks.isStopped) return;
    if (lost) log.error("this member cannot read a value from its disk; it is in quarantine and serves no clients");
    statistics.quarantineCount++;
    const times = { foundMs: Math.round(tasks.wallMs()), previousMs: this.#file.record.foundMs };
    const written = this.#file.update({ ...times, isOver: false, copy: 0, lost });
    this.#begin(lost ? "suspected" : "confirmed");
    await written;
  }

  #begin(state: rules.QuarantineState): void {
    this.#state = rules.transition(this.#state, state);
    this.#parts.raft.isReluctant = true;
    this.#parts.impairments.set("QUARANTINED", true);
    this.#parts.tasks.run(() => this.#repair());
  }

  async #repair(): Promise<void> {
    const { tasks, log, whenStarted } = this.#parts;
    await Promise.all([whenStarted, this.#file.settled()]);
    for (let count = 0, mismatchCount = 0;; count++) {
      try {
        return await this.#attempt(count);
      } catch (error) {
        tasks.throwIfStopped();
        if (error instanceof AssertionError) throw error;
        this.obstacle = (error as Error).message;
        const fields = { "error": this.obstacle, "retry-in": formatDuration(REPAIR_RETRY_MS) };
        log.warn("this member remains in quarantine; retrying", fields);
        if (error instanceof OwnMismatchError) {
          log.error("this member's data is damaged, and also differs from another member's; the majority must decide");
          await this.#file.update({ lost: undefined });
        }
        // A rebuilt state may differ from the quorum's because its source has diverged, so the next attempt uses
        // another peer. A second mismatch is blamed on this machine, and is recorded as a repeated quarantine.
        if (error instanceof MajorityMismatchError && ++mismatchCount > 1) {
          await this.#file.update({ previousMs: this.#file.record.foundMs });
        }
      }
      await tasks.sleep(REPAIR_RETRY_MS);
    }
  }

  /** Makes one attempt at a repair. Rejects if another attempt is needed. */
  async #attempt(count: number): Promise<void> {
    const { tasks, handOver, onFatal, rebuild, statistics } = this.#parts;
    const canKeepCopy = await this.#file.canKeepCopy();
    let action = rules.decide({ ...this.#facts, canKeepCopy });
    if (action.kind === "verify") {
      const finding = await this.#verify();
      action = rules.decide({ ...this.#facts, canKeepCopy }, finding);
    }
    tasks.throwIfStopped();
    assert(action.kind !== "verify", "a finding leads to an action");
    if (action.kind === "serve") return await this.#serve();
    await handOver();
    if (action.kind === "stay") return await this.#stay(action.hold);
    if (action.kind !== "rebuild") {
      if (action.kind === "retry") throw new Error(action.reason);
      return await this.#file.settled().then(() => onFatal(new DataDirectoryError(action.reason)));
    }
    assert(this.advice === undefined, "data is never replaced under a hold");
    if (action.reference === "majority" && this.#state !== "rebuilt") await this.#file.keepCopy();
    // Each attempt begins with another source, in case one sends wrong data.
    const sources = action.sources.map((_, i, all) => all[(count + i) % all.length]);
    await rebuild.run(sources, action.reference, async () => {
      // This member's state can no longer be compared. If it never matched the peers', it may be the only correct data,
      // so keep a copy of the database.
      if (this.#facts.hasAgreed) return;
      if (!canKeepCopy) throw new Error(rules.TOO_MANY_COPIES);
      await this.#file.keepCopy();
    });
    this.#state = rules.transition(this.#state, "rebuilt");
    statistics.rebuildCount++;
    await this.#serve();
  }

  get #facts(): Omit<rules.Facts, "canKeepCopy"> {
    const { lineage, settings: { repairsItself }, replica: { isBroken }, peerIds, isActive } = this.#parts;
    const peers = { peerCount: peerIds().length, activePeers: peerIds().filter(isActive) };
    const { hasAgreed } = lineage.record;
    return { state: this.#state, record: this.#file.record, hasAgreed, repairsItself, isBroken, ...peers };
  }

  async #verify(): Promise<rules.Finding> {
    const { damage, replica, keyspace, majority, wholeState } = this.#parts;
    const { lost } = this.#file.record;
    if (lost !== undefined) {
      const reason = await damage.stillLost(lost) ?? (replica.isBroken ? this.#breakage : undefined);
      const canJudge = await majority.canJudge();
      if (reason !== undefined) return { kind: "lost", reason, canJudge };
      // The values are no longer lost, but compare with the peers anyway. Faulty RAM may have changed other values
      // before their checksums were computed, which no local check can detect.
      if (!canJudge || (await majority.judge(wholeState)).kind !== "different") return { kind: "same" };
      await this.#file.update({ lost: undefined });
      throw new Error("the lost values are back or gone, but this member's data differs from that of the majority");
    }
    if (keyspace.store.damagedCount === 0 && !replica.isBroken) return await majority.judge(wholeState);
    const reason = "this member's data cannot be read, and so not compared";
    return { kind: "unknown", reason, members: this.#facts.activePeers };
  }

  /**
   * Ends the quarantine. Its record is written last, so that after an earlier crash the member starts in quarantine.
   */
  async #serve(): Promise<void> {
    const { tasks, checkpointer, raft, replica, log } = this.#parts;
    const isRebuilt = this.#state === "rebuilt";
    if (isRebuilt) await checkpointer.rewriteNow();
    tasks.throwIfStopped();
    const { lost, foundMs, previousMs } = this.#file.record;
    // If a read error was transient, nothing was repaired, so the next quarantine must not count as a repeated one.
    await this.#file.update({ isOver: true, lost: undefined, foundMs: lost && !isRebuilt ? previousMs : foundMs });
    if (replica.isBroken) {
      await this.#file.update({ isOver: false, lost: [], foundMs });
      throw new Error(this.#breakage);
    }
    this.#state = rules.transition(this.#state, "serving");
    this.obstacle = undefined;
    raft.isReluctant = false;
    this.#parts.impairments.set("QUARANTINED", false);
    log.info(`this member's data ${lost ? "can be read again" : "matches that of the majority"}; it serves again`);
  }

  async #stay(hold: rules.Hold): Promise<void> {
    const { log, checkpointer, raiseAlarm, memberId, settings } = this.#parts;
    log.error(`this member stays in quarantine: ${rules.HOLD_TEXTS[hold]}`);
    // The copy is a hard link. Rewrite the database, so that later checkpoints no longer change the copy.
    if (hold === "never_agreed" && await this.#file.keepCopy()) await checkpointer.rewriteNow();
    if (hold !== "never_agreed" && !settings.alarmsAtCompactions) return;
    if (!await raiseAlarm(memberId)) throw new Error("the alarm could not be raised");
  }
}

import { formatDuration } from "../../base/duration.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Raft } from "../../cluster/raft/mod.ts";
import { type DamagedValueError, DataDirectoryError } from "../../storage/error.ts";
import { LOST_VALUE_ADVICE } from "../database/mod.ts";
import type { RepairAnswer } from "./corruption.ts";
import type { Damage } from "./damage.ts";
import { DIVERGED_COPIES_MAX, type Evidence } from "./evidence.ts";
import type { Difference, Judgement } from "./majority.ts";
import type { PositionedStore } from "./position.ts";
import {
  LOST_VALUES_MAX,
  type LostValue,
  NO_QUARANTINE,
  type QuarantineFile,
  type QuarantineRecord,
} from "./quarantine_record.ts";
import { NotOwnStateError, type StateRebuild, StillDifferentError } from "./state_rebuild.ts";
import type { Replica, Statistics } from "../core/mod.ts";

/** Whoever reaches the peer port can have a member compare all that it holds with the others: not again within so long. */
const STATE_JUDGEMENT_PAUSE_MS = 10_000;
/** Milliseconds after which a member in quarantine tries again to rebuild its data. */
const REPAIR_RETRY_MS = 10_000;
/** A member whose data differs again within so many milliseconds stays in quarantine: its machine is not to be trusted. */
const QUARANTINE_REPEATED_MS = 3_600_000;

/** Why a member in quarantine does not repair itself. */
export type QuarantineHold = "never_agreed" | "repair_disabled" | "repeated";

const REPLACE = "remove the member and add it again with an empty data directory";
const TOO_MANY_COPIES =
  `${DIVERGED_COPIES_MAX} diverged databases are kept in member/snap; delete one to allow the repair`;

/** The cause and the remedy, for operators. */
export const QUARANTINE_HOLD_TEXTS: Readonly<Record<QuarantineHold, string>> = {
  never_agreed:
    "its data was never seen to match that of the other members, so it may be the only correct copy. If it " +
    `is, restore every member from this member's member/snap/db; otherwise ${REPLACE}`,
  repair_disabled: `--self-repair is off. Restart it with --self-repair, or ${REPLACE}`,
  repeated: `its data is wrong again soon after a repair. Check the memory and disk of this machine, then ${REPLACE}`,
};

export interface QuarantineParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly raft: Raft;
  readonly replica: Pick<Replica, "isBroken">;
  readonly statistics: Statistics;
  readonly file: QuarantineFile;
  readonly rebuild: Pick<StateRebuild, "run" | "save" | "stop">;
  readonly evidence: Evidence;
  readonly damage: Pick<Damage, "stillLost">;
  /** Whether a read of a value has failed, so that the state cannot be hashed. */
  readonly isUnreadable: () => boolean;
  /** The other members, and whether one can be reached now. */
  readonly others: () => readonly bigint[];
  readonly isActive: (id: bigint) => boolean;
  /** Ends the member. */
  readonly onFatal: (reason: Error) => void;
  /** See CorruptionOptions. */
  readonly repairsItself: boolean;
  /** See OriginReport. */
  readonly hasJoined: () => boolean;
  /** See LineageRecord. */
  readonly hasAgreed: () => boolean;
  /** The next state in which no entry is half applied. Rejects if the state is broken or replaced first. */
  readonly state: () => Promise<PositionedStore>;
  /** See Majority. */
  readonly canJudge: () => Promise<boolean>;
  readonly judge: (prepare: () => Promise<PositionedStore>) => Promise<Judgement>;
  /** Hands the leadership over, where this member has it. */
  readonly handOver: () => Promise<void>;
  /** Raises CORRUPT for this member. Resolves to false if the proposal failed. */
  readonly raiseAlarm: () => Promise<boolean>;
  /** Every member that stays in quarantine raises the alarm, and not only one that has never agreed with the others. */
  readonly alwaysAlarms: boolean;
}

/**
 * A member whose data differs from that of the majority: it serves no client, votes, leaves it to others to lead, and rebuilds
 * its data unless a QuarantineHold forbids that. The other members continue.
 *
 * So does a member that has lost a value to damage on its disk. If there is no other member, it stops. The record makes every
 * later start read that value again before it serves, which a start otherwise does not do.
 */
export class Quarantine {
  readonly #parts: QuarantineParts;
  readonly #listeners: (() => void)[] = [];
  #record: QuarantineRecord = NO_QUARANTINE;
  #isOn = false;
  /** The state in memory is right, and the database is not yet. */
  #isUnsaved = false;
  /** This process has seen the difference, and not only read of it in the record. */
  #isProven = false;
  #isStarted = false;
  #isStopped = false;
  /** What this member finds, for all who ask meanwhile. */
  #finding: Promise<RepairAnswer> | undefined;
  /** When it was found last, on the monotonic clock. */
  #foundMs = -Infinity;
  #pause: Timer | undefined;
  #isMending = false;
  /** The damaged value that last broke the state. */
  #breakage = "";
  #writing: Promise<void> | undefined;

  constructor(parts: QuarantineParts) {
    this.#parts = parts;
  }

  /** This member's data differs, or is not proven again yet. */
  get isOn(): boolean {
    return this.#isOn;
  }

  /** Why this member stays in quarantine until an operator acts; undefined if it does not. */
  get hold(): QuarantineHold | undefined {
    const { foundMs, previousMs, lost } = this.#record;
    if (!this.#isOn) return undefined;
    if (previousMs > 0 && Math.abs(foundMs - previousMs) < QUARANTINE_REPEATED_MS) return "repeated";
    if (lost === undefined && !this.#parts.hasAgreed()) return "never_agreed";
    return this.#parts.repairsItself ? undefined : "repair_disabled";
  }

  /** `listener` is called each time that this member stops serving. */
  onBegin(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** A member that ended in quarantine begins in it. Call it before anything is served. Rejects with DiskError. */
  async load(): Promise<void> {
    this.#record = await this.#parts.file.read();
    if (this.#record.isOver) return;
    this.#parts.log.warn(
      "this member was in quarantine when it stopped; it serves no clients until its data is verified",
    );
    this.#begin();
  }

  /** Goes on with what was begun in an earlier life. The other members can be asked now. */
  start(): void {
    this.#isStarted = true;
    if (this.#isOn) void this.#mend();
  }

  /** Gives up; resolves when nothing is being written any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#pause?.cancel();
    this.#parts.rebuild.stop();
    await this.#writing;
  }

  /**
   * Another member says that this one's data differs. This one asks all the others itself, since nobody alone may talk it into
   * giving up data that is sound.
   */
  answer(): Promise<RepairAnswer> {
    const { clock, hasJoined } = this.#parts;
    if (this.#isOn) return Promise.resolve("accepted");
    // It serves no client, and FirstContact has reported the difference.
    if (!hasJoined()) return Promise.resolve("unknown");
    if (clock.monotonicMs() < this.#foundMs + STATE_JUDGEMENT_PAUSE_MS) return Promise.resolve("unknown");
    return this.#finding ??= this.#find().catch(() => "unknown" as const).finally(() => {
      this.#finding = undefined;
      this.#foundMs = clock.monotonicMs();
    });
  }

  async #find(): Promise<RepairAnswer> {
    const { log } = this.#parts;
    const judgement = await this.#judge();
    if (judgement.kind === "same") {
      log.info("a peer reported that this member's data differs, but it matches that of the majority");
      return "accepted";
    }
    if (judgement.kind !== "different") {
      log.warn("a peer reported that this member's data differs; the comparison was inconclusive", {
        "reason": judgement.reason,
      });
      return judgement.kind === "disputed" ? "refused" : "unknown";
    }
    await this.enter(judgement);
    return "accepted";
  }

  /** Stops serving, because a comparison has shown that this member's data differs. */
  async enter({ members, hash, ownHash }: Difference): Promise<void> {
    const { clock, log, statistics } = this.#parts;
    if (this.#isOn || this.#isStopped) return;
    log.error("this member's data differs from that of the majority; it is in quarantine and serves no clients", {
      "hash": ownHash.hash,
      "revision": ownHash.hashRevision,
      "majority-hash": hash.hash,
      "majority-revision": hash.hashRevision,
      "majority": members.map(idText).join(","),
    });
    statistics.quarantineCount++;
    this.#record = { foundMs: Math.round(clock.wallMs()), previousMs: this.#record.foundMs, isOver: false, copy: 0 };
    this.#isProven = true;
    this.#begin();
    await this.#write();
    void this.#mend();
  }

  /** Stops serving, because a value that the state needs cannot be read. */
  async onLost(value: LostValue): Promise<void> {
    if (this.#isStopped) return;
    if (this.#isOn) {
      const { lost } = this.#record;
      if (lost === undefined || lost.length === LOST_VALUES_MAX) return;
      if (lost.some(({ main, sub }) => main === value.main && sub === value.sub)) return;
      this.#record = { ...this.#record, lost: [...lost, value] };
      return await this.#write();
    }
    await this.#enterWithLost([value]);
  }

  /** Stops serving at once: see Replica.isBroken. Throws `error` if there is no other member. */
  onBroken(error: DamagedValueError): void {
    const { log, others } = this.#parts;
    if (others().length === 0) throw error;
    this.#breakage = error.finding;
    log.error(
      "a committed entry needs a damaged value; this member keeps voting, and applies no writes until it is repaired",
      {
        "error": error.finding,
      },
    );
    if (!this.#isOn && !this.#isStopped) void this.#enterWithLost([]);
  }

  async #enterWithLost(lost: readonly LostValue[]): Promise<void> {
    const { clock, log, statistics } = this.#parts;
    log.error("this member cannot read a value from its disk; it is in quarantine and serves no clients");
    statistics.quarantineCount++;
    const foundMs = Math.round(clock.wallMs());
    this.#record = { foundMs, previousMs: this.#record.foundMs, isOver: false, copy: 0, lost };
    this.#begin();
    await this.#write();
    if (this.#isStarted) void this.#mend();
  }

  #begin(): void {
    this.#isOn = true;
    this.#parts.raft.isReluctant = true;
    for (const listener of this.#listeners) listener();
  }

  /** The order matters: a crash before the last write finds a member in quarantine, whatever its database holds. */
  async #end(): Promise<void> {
    const { rebuild, raft, replica, log } = this.#parts;
    if (this.#isUnsaved) await rebuild.save();
    this.#isUnsaved = false;
    this.#checkGoesOn();
    const { lost } = this.#record;
    this.#record = { ...this.#record, isOver: true, lost: undefined };
    await this.#write();
    if (replica.isBroken) {
      this.#record = { ...this.#record, isOver: false, lost: [] };
      await this.#write();
      throw new Error(this.#breakage);
    }
    this.#isOn = false;
    raft.isReluctant = false;
    const finding = lost === undefined ? "matches that of the majority" : "can be read again";
    log.info(`this member's data ${finding}; it serves again`);
  }

  /** A disk that cannot be written to changes nothing about what is right now. */
  async #write(): Promise<void> {
    const { file, log } = this.#parts;
    const write = (): Promise<void> => file.write(this.#record);
    // Two writes at once would share the temporary file.
    this.#writing = (this.#writing?.then(write) ?? write()).catch((error: Error) => {
      log.warn("cannot record the quarantine state; after a restart it is found by the next comparison", {
        "error": error.message,
      });
    });
    await this.#writing;
  }

  /** Called once more at the start, where the data was found to differ just before. */
  async #mend(): Promise<void> {
    if (this.#isMending) return;
    this.#isMending = true;
    await this.#mendUntilDone();
    this.#isMending = false;
  }

  async #mendUntilDone(): Promise<void> {
    const { clock, log } = this.#parts;
    let stillDifferentCount = 0;
    for (let count = 0; !this.#isStopped; count++) {
      try {
        return await this.#try(count);
      } catch (error) {
        if (this.#isStopped) return;
        log.warn("this member remains in quarantine; retrying", {
          "error": (error as Error).message,
          "retry-in": formatDuration(REPAIR_RETRY_MS),
        });
        // The one that has sent its database may have been spoiled meanwhile: the next try asks another one.
        if (error instanceof StillDifferentError && ++stillDifferentCount > 1) {
          this.#record = { ...this.#record, previousMs: this.#record.foundMs };
          await this.#write();
        }
      }
      await new Promise<void>((resolve) => this.#pause = clock.after(REPAIR_RETRY_MS, resolve));
    }
  }

  /** Rejects where it has to be tried again. */
  async #try(count: number): Promise<void> {
    const { handOver, rebuild, statistics } = this.#parts;
    if (this.#record.lost !== undefined) return await this.#tryToRecover(this.#record.lost, count);
    const { hold } = this;
    if (hold === "repeated" || (hold !== undefined && this.#isProven)) return await this.#stay(hold);
    // Before the comparison, which is too expensive to repeat while an operator is awaited.
    if (hold === undefined && !await this.#chooseCopy()) throw new Error(TOO_MANY_COPIES);
    const judgement: Judgement = this.#parts.isUnreadable()
      ? { kind: "unknown", reason: "this member's data cannot be read, and so not compared", members: this.#sources }
      : await this.#judge();
    if (judgement.kind === "same") return await this.#end();
    if (hold !== undefined) {
      if (judgement.kind !== "different") throw new Error(judgement.reason);
      return await this.#stay(hold);
    }
    // Wrong data counts revisions wrongly, so it may never again be at a revision that the others can compare. It is rebuilt
    // all the same: the rebuilt data has to agree with the majority before it replaces anything.
    if (judgement.kind === "disputed" || (judgement.kind === "unknown" && judgement.members.length === 0)) {
      throw new Error(judgement.reason);
    }
    await handOver();
    if (!this.#isUnsaved) await this.#keepDatabase();
    const { members } = judgement;
    await rebuild.run(members[count % members.length], "majority");
    this.#isUnsaved = true;
    statistics.rebuildCount++;
    await this.#end();
  }

  /** Rejects where it has to be tried again. That includes every hold: a compaction may remove the lost revisions. */
  async #tryToRecover(lost: readonly LostValue[], count: number): Promise<void> {
    const { log, replica, damage, others, onFatal, handOver, canJudge, rebuild, statistics } = this.#parts;
    const problem = await damage.stillLost(lost) ?? (replica.isBroken ? this.#breakage : undefined);
    this.#checkGoesOn();
    if (problem === undefined) {
      // Nothing was repaired, so the next finding is no repetition.
      if (!this.#isUnsaved) this.#record = { ...this.#record, foundMs: this.#record.previousMs };
      return await this.#end();
    }
    if (others().length === 0) {
      await this.#writing;
      return onFatal(
        new DataDirectoryError(`${problem}; there is no other member to repair it from. ${LOST_VALUE_ADVICE}`),
      );
    }
    await handOver();
    const { hold } = this;
    if (hold !== undefined) throw new Error(`${problem}; ${QUARANTINE_HOLD_TEXTS[hold]}`);
    const sources = this.#sources;
    if (sources.length === 0) throw new Error(`${problem}; no other member can be reached`);
    if (replica.isBroken && !await canJudge()) {
      throw new Error(`${problem}; too few other members respond to verify a repair. Start them, or ${REPLACE}`);
    }
    try {
      await rebuild.run(sources[count % sources.length], "own", () => this.#keepUnlessAgreed());
    } catch (error) {
      if (!(error instanceof NotOwnStateError)) throw error;
      log.error("this member's data is damaged, and also differs from another member's; the majority must decide");
      this.#record = { ...this.#record, lost: undefined };
      await this.#write();
      throw error;
    }
    this.#isUnsaved = true;
    statistics.rebuildCount++;
    await this.#end();
  }

  /** Data that was never seen to match that of the others, and cannot be compared any more, may be the only correct copy. */
  async #keepUnlessAgreed(): Promise<void> {
    if (this.#parts.hasAgreed()) return;
    if (!await this.#chooseCopy()) throw new Error(TOO_MANY_COPIES);
    await this.#keepDatabase();
  }

  get #sources(): bigint[] {
    return this.#parts.others().filter((id) => this.#parts.isActive(id));
  }

  async #stay(hold: QuarantineHold): Promise<void> {
    const { log, handOver, rebuild, raiseAlarm, alwaysAlarms } = this.#parts;
    log.error(`this member stays in quarantine: ${QUARANTINE_HOLD_TEXTS[hold]}`);
    await handOver();
    // The member keeps applying the log. After the rewrite, that no longer changes the file which is kept.
    if (hold === "never_agreed" && await this.#chooseCopy() && await this.#keepDatabase()) await rebuild.save();
    if (hold !== "never_agreed" && !alwaysAlarms) return;
    if (!await raiseAlarm()) throw new Error("the alarm could not be raised");
  }

  /** Returns false if no name is left for a copy of the database. The choice is recorded, so a restart makes no second copy. */
  async #chooseCopy(): Promise<boolean> {
    if (this.#record.copy > 0) return true;
    const copy = await this.#parts.evidence.freeCopy();
    this.#checkGoesOn();
    if (copy === 0) return false;
    this.#record = { ...this.#record, copy };
    await this.#write();
    return true;
  }

  /** Returns true if a copy was made now. A file system without hard links is no reason to stay in quarantine. */
  async #keepDatabase(): Promise<boolean> {
    const { evidence, log } = this.#parts;
    const path = evidence.pathOf(this.#record.copy);
    this.#checkGoesOn();
    try {
      const isNew = await evidence.keep(this.#record.copy);
      if (isNew) log.info("kept the diverged database", { path });
      return isNew;
    } catch (error) {
      log.warn("cannot keep the diverged database", { path, "error": (error as Error).message });
      return false;
    }
  }

  #judge(): Promise<Judgement> {
    return this.#parts.judge(() => {
      this.#checkGoesOn();
      return this.#parts.state();
    });
  }

  #checkGoesOn(): void {
    if (this.#isStopped) throw new Error("the member is being stopped");
  }
}

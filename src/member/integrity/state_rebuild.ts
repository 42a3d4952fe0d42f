import { Scheduler } from "../../transport/admission/mod.ts";
import { formatDuration } from "../../base/duration.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { idText, type Membership } from "../../cluster/membership/mod.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import type { Raft } from "../../cluster/raft/mod.ts";
import { BoltDatabase } from "../../storage/bolt/mod.ts";
import type { DataDirectory } from "../../storage/data_directory.ts";
import { type Checkpointer, heldValueFile, readMeta, restoreState } from "../database/mod.ts";
import type { Judgement } from "./majority.ts";
import { positioned, type PositionedStore } from "./position.ts";
import { digestRows } from "./row_digest.ts";
import { type MemberOptions, ReplayedState, type Replica } from "../core/mod.ts";

/** Entries that a member applies to the data it rebuilds, before it lets others run. */
const REBUILD_ENTRIES_PER_TURN = 64;

export interface StateRebuildParts {
  readonly options: MemberOptions;
  readonly clock: Clock;
  readonly log: Logger;
  readonly raft: Raft;
  readonly replica: Replica;
  readonly directory: DataDirectory;
  readonly checkpointer: Checkpointer;
  /** Empty ones, made as this member's. */
  readonly newKeyspace: () => Keyspace;
  readonly newMembership: () => Membership;
  /** Has a member send its database. Returns the last entry in it; undefined: it did not arrive. */
  readonly fetchDatabase: (from: bigint) => Promise<number | undefined>;
  /** Whether a member can be reached now. */
  readonly isActive: (id: bigint) => boolean;
  /** See Majority.judge. */
  readonly judge: (prepare: () => Promise<PositionedStore>) => Promise<Judgement>;
  /** The state has been replaced. */
  readonly onInstalled: () => void;
}

/** Milliseconds between two looks at how far this member has come. */
const LOOK_MS = 10;

/** Milliseconds between two looks at whether the sender of a database can be reached, and how long it may be away. */
const SENDER_LOOK_MS = 1000;
const SENDER_AWAY_MS_MAX = 30_000;

/** The state that is built beside this member's own. */
interface Built {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly replay: ReplayedState;
  /** The last entry in it. */
  index: number;
}

/** The rebuilt state differs from the majority's, too: what is wrong is not the old state but this machine. */
export class StillDifferentError extends Error {}

/** The rebuilt state is not the one that this member had before its file was damaged: it or the sender has diverged. */
export class NotOwnStateError extends Error {}

/**
 * What a rebuilt state must equal. "own": this member's state is right, but some of its values cannot be read. Their
 * checksums are still known, so one peer is enough, and the others may be down or damaged themselves.
 */
export type Reference = "majority" | "own";

/**
 * Builds this member's state anew, from the database of another member and from this member's own log, which is sound.
 *
 *   1. the database arrives under a name of its own, `<index>.snap.db`
 *   2. it is read into a second state, which follows the log to where this member is, and is compared with its `Reference`
 *   3. the second state takes the place of the first within one turn, in which both are after the same entry
 *   4. the database is rewritten from it
 *
 * Until 4 is durable the old database is what a start finds, and `snap/db.quarantine` says that it is wrong. So a crash at any
 * moment means no more than to begin again. (To put the received file in the place of the old one would save the writing. But
 * then log, file and state would have to be brought together after each crash and each failure in between.)
 */
export class StateRebuild {
  readonly #parts: StateRebuildParts;
  #isRunning = false;
  #isStopped = false;

  constructor(parts: StateRebuildParts) {
    this.#parts = parts;
  }

  /** Meanwhile applied entries have to stay in memory: the second state still needs them. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  /**
   * Steps 1 to 3. Rejects if it came to nothing: this member's state is as it was. A state that is broken, or breaks meanwhile,
   * is no reference: `onOwnBroken` is awaited, and the majority decides.
   */
  async run(from: bigint, reference: Reference, onOwnBroken?: () => Promise<void>): Promise<void> {
    const { clock, log, replica } = this.#parts;
    const startMs = clock.monotonicMs();
    this.#isRunning = true;
    let store: Store | undefined;
    try {
      log.info(`fetching the database of a member${reference === "own" ? "" : " that agrees with the majority"}`, {
        "from": idText(from),
      });
      const index = await this.#fetch(from);
      this.#checkGoesOn();
      if (index === undefined) throw new Error(`the database of member ${idText(from)} did not arrive`);
      const built = await this.#load(index);
      store = built.keyspace.store;
      if (reference === "majority" || !await this.#compareWithOwn(built)) {
        await onOwnBroken?.();
        await this.#compareWithMajority(built);
      }
      await this.#follow(built, () => this.#install(built));
      log.info("rebuilt this member's data", {
        "from": idText(from),
        "current-rev": replica.keyspace.store.revision,
        "took": formatDuration(clock.monotonicMs() - startMs),
      });
    } finally {
      if (store !== replica.keyspace.store) store?.closeFiles();
      this.#isRunning = false;
    }
  }

  /** Step 4. Rejects if the disk fails: the state is right, and the database is not. */
  save(): Promise<void> {
    return this.#parts.checkpointer.writeAnew();
  }

  /** What runs gives up at its next step. */
  stop(): void {
    this.#isStopped = true;
  }

  async #compareWithMajority(built: Built): Promise<void> {
    const judgement = await this.#parts.judge(async () => {
      await this.#follow(built, () => true);
      return positioned(built.keyspace.store, built.index);
    });
    this.#checkGoesOn();
    if (judgement.kind === "different") throw new StillDifferentError("the rebuilt data differs, too");
    if (judgement.kind !== "same") throw new Error(`the rebuilt data cannot be compared: ${judgement.reason}`);
  }

  /** Returns false if this member's state is broken. */
  async #compareWithOwn(built: Built): Promise<boolean> {
    let digests: Promise<string[]> | undefined;
    await this.#follow(built, () => {
      if (this.#parts.replica.isBroken) return true;
      const stores = [this.#parts.replica.keyspace.store, built.keyspace.store];
      digests = Promise.all(stores.map((store) => digestRows(store, () => this.#turn())));
      return true;
    });
    if (digests === undefined) return false;
    const [own, rebuilt] = await digests;
    if (own !== rebuilt) throw new NotOwnStateError("the other member's data is not what this member had written");
    return true;
  }

  /** A large database takes long. So it is not the time that counts, but whether its sender is still there. */
  async #fetch(from: bigint): Promise<number | undefined> {
    const { clock, fetchDatabase, isActive } = this.#parts;
    const { promise: isLost, resolve } = Promise.withResolvers<undefined>();
    let activeMs = clock.monotonicMs();
    const looks = clock.every(SENDER_LOOK_MS, () => {
      if (isActive(from)) activeMs = clock.monotonicMs();
      if (this.#isStopped || clock.monotonicMs() - activeMs >= SENDER_AWAY_MS_MAX) resolve(undefined);
    });
    try {
      return await Promise.race([fetchDatabase(from), isLost]);
    } finally {
      looks.cancel();
    }
  }

  async #load(index: number): Promise<Built> {
    const { options, clock, log, directory, newKeyspace, newMembership } = this.#parts;
    const file = await directory.snapshots.openReceived(index);
    // Old values stay in the file: a member that runs in some amount of memory may have no room for all of them.
    const held = directory.database.adopt(file);
    const valueFile = options.keepsOldValues ? undefined : heldValueFile(held, file.path, options);
    try {
      const database = await BoltDatabase.open(file);
      const meta = await readMeta(database);
      if (meta.index !== index) throw new Error(`the database holds the state after entry ${meta.index}, not ${index}`);
      const target = { keyspace: newKeyspace(), membership: newMembership(), log };
      const { compaction } = await restoreState(database, meta, { ...target, valueFile }, () => this.#turn());
      const replay = new ReplayedState({ ...target, nowMs: () => clock.monotonicMs() }, compaction);
      if (valueFile === undefined) await held.release();
      return { ...target, index, replay };
    } catch (error) {
      await held.release();
      throw error;
    }
  }

  /**
   * Executes what this member has executed. `onEven` is called within a turn in which both states are whole and after the same
   * entry; it returns false where it has to be called again later.
   */
  async #follow(built: Built, onEven: () => boolean): Promise<void> {
    const { raft, replica, checkpointer } = this.#parts;
    while (replica.appliedIndex < built.index) await this.#pause();
    for (let count = 1;;) {
      while (built.replay.compaction !== undefined) {
        if (built.replay.compaction.step(JOB_STEP_BUDGET) === "done") built.replay.compaction = undefined;
        else await this.#turn();
      }
      if (built.index < replica.appliedIndex) {
        if (raft.log.offset > built.index) {
          throw new Error(
            `the entries written during the rebuild exceed the in-memory log, which starts after ${raft.log.offset}`,
          );
        }
        await built.replay.applyAfterReads(raft.log.entry(built.index + 1));
        built.index++;
        if (count++ % REBUILD_ENTRIES_PER_TURN === 0) await this.#turn();
      } else if (this.#isBetweenEntries && !checkpointer.isRunning && onEven()) return;
      else await this.#pause();
    }
  }

  get #isBetweenEntries(): boolean {
    const { phase, isBroken } = this.#parts.replica;
    return phase === "whole" || (phase === "applying" && isBroken);
  }

  /** Nothing is applied, and nobody reads the old state in steps, within the turn in which this happens. */
  #install({ keyspace, membership }: Built): boolean {
    const { replica, checkpointer, onInstalled } = this.#parts;
    const { applied } = replica;
    replica.beginInstalling();
    replica.install({ keyspace, membership, applied });
    checkpointer.onStateReplaced();
    onInstalled();
    return true;
  }

  #pause(): Promise<void> {
    this.#checkGoesOn();
    return new Promise((resolve) => void this.#parts.clock.after(LOOK_MS, resolve));
  }

  #turn(): Promise<void> {
    this.#checkGoesOn();
    return Scheduler.of(this.#parts.clock).wait(undefined);
  }

  #checkGoesOn(): void {
    if (this.#isStopped) throw new Error("the member is being stopped");
  }
}

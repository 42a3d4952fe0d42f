import type { File } from "../../io/disk.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import { BoltDatabase } from "../../storage/bolt/mod.ts";
import { ReplayedState } from "../common/mod.ts";
import { heldValueFile, loadBeside, type LoadedState, yieldToOthers } from "../database/mod.ts";
import { type Reference, REPLACE } from "./decide.ts";
import type { Majority } from "./majority.ts";
import type { IntegrityParts } from "./parts.ts";
import { positioned } from "./position.ts";

/** Entries that are applied to the rebuilt state before other work runs. */
const REBUILD_ENTRIES_PER_TURN = 64;
/** How often the rebuilt state checks this member's progress. */
const POLL_MS = 10;
/** How often the sender of a database is checked, and how long it may be unreachable. */
const SENDER_POLL_MS = 1000;
const SENDER_AWAY_MS_MAX = 30_000;

/** The state that is built beside this member's own. */
interface Built extends LoadedState {
  readonly replay: ReplayedState;
  /** The index of the last entry applied to this state. */
  index: number;
}

/** The rebuilt state differs from this member's own checksums. */
export class OwnMismatchError extends Error {}
/** The rebuilt state differs from the state on which a quorum of peers agrees. */
export class MajorityMismatchError extends Error {}

/**
 * Builds this member's state again, from the database of another member and from this member's own log, which is sound.
 *
 *   1. the database arrives under a name of its own, `<index>.snap.db`
 *   2. it is loaded as a second state, brought up to this member's applied index, and compared with the quorum's state
 *      or with this member's own checksums (see `Reference`)
 *   3. the second state replaces the first in one synchronous step, while both have the same applied index
 *   4. `Quarantine` rewrites the database from it
 *
 * Until step 4 is durable the old database is what a start finds, and `snap/db.quarantine` says that it is wrong. So a
 * crash at any moment only restarts the rebuild. (To put the received file in the place of the old one would save the
 * writing. But then log, file and state would have to be brought together after each crash and each failure in
 * between.)
 */
export class StateRebuild {
  readonly #parts: IntegrityParts;
  readonly #majority: Majority;
  /** While a rebuild runs, applied entries must stay in memory, because the second state still needs them. */
  isRunning = false;

  constructor(parts: IntegrityParts, majority: Majority) {
    this.#parts = parts;
    this.#majority = majority;
  }

  /**
   * Runs steps 1 to 3 with the first of `sources` that sends its database. If it rejects, this member's state is
   * unchanged. If `reference` is "own" but this member has failed to apply an entry, its checksums cannot verify the
   * result. Then `onOwnBroken` is awaited, and the result is compared with the quorum's state instead.
   */
  async run(sources: readonly bigint[], reference: Reference, onOwnBroken: () => Promise<void>): Promise<void> {
    const { nowMs, log, directory, replica, checkpointer, onInstalled } = this.#parts;
    const startMs = nowMs();
    this.isRunning = true;
    let store: Store | undefined;
    try {
      const [{ from, index }, file] = await directory.snapshots.receiveRepair(() => this.#fetchAny(sources, reference));
      const built = await this.#load(file, index);
      store = built.keyspace.store;
      if (reference === "majority" || !await this.#compareWithOwn(built)) {
        if (reference === "own") await onOwnBroken();
        await this.#compareWithMajority(built);
      }
      await this.#follow(built, () => {
        replica.beginInstalling();
        replica.install({ ...built, applied: replica.applied });
        checkpointer.onStateReplaced();
        onInstalled();
      });
      log.info("rebuilt this member's data", {
        "from": idText(from),
        "current-rev": store.revision,
        "took": formatDuration(nowMs() - startMs),
      });
    } finally {
      if (store !== replica.keyspace.store) store?.closeFiles();
      this.isRunning = false;
    }
  }

  async #compareWithMajority(built: Built): Promise<void> {
    const { store } = built.keyspace;
    const judgement = await this.#majority.judge(() => this.#follow(built, () => positioned(store, built.index)));
    if (judgement.kind === "different") throw new MajorityMismatchError("the rebuilt data differs, too");
    if (judgement.kind !== "same") throw new Error(`the rebuilt data cannot be compared: ${judgement.reason}`);
  }

  /** Throws if the rebuilt state's checksums differ from this member's. Returns false if its own state is broken. */
  async #compareWithOwn(built: Built): Promise<boolean> {
    const { replica, hash } = this.#parts;
    const hashes = await this.#follow(built, () => {
      const stores = replica.isBroken ? [] : [replica.keyspace.store, built.keyspace.store];
      return Promise.all(stores.map((store) => hash(store, "hashWritten")));
    });
    if (hashes.length === 0) return false;
    const [own, rebuilt] = hashes;
    if (own === undefined || rebuilt === undefined) throw new Error("a compaction interrupted the comparison");
    if (
      own.hash !== rebuilt.hash || own.revision !== rebuilt.revision || own.compactRevision !== rebuilt.compactRevision
    ) {
      throw new OwnMismatchError("the other member's data is not what this member had written");
    }
    return true;
  }

  async #fetchAny(sources: readonly bigint[], reference: Reference): Promise<{ from: bigint; index: number }> {
    const { tasks, log } = this.#parts;
    const failures: string[] = [];
    for (const from of sources) {
      const which = reference === "own" ? "a member" : "a member that agrees with the majority";
      log.info(`fetching the database of ${which}`, { "from": idText(from) });
      const index = await this.#fetch(from);
      tasks.throwIfStopped();
      if (typeof index === "number") return { from, index };
      failures.push(`${idText(from)}: ${index}`);
    }
    throw new Error(`no member sent its database (${failures.join("; ")}). If that lasts, ${REPLACE}`);
  }

  /** Fetches a peer's database. That can take long, so this gives up early only if the sender stays unreachable. */
  #fetch(from: bigint): Promise<number | string> {
    const { tasks, nowMs, ask, isActive } = this.#parts;
    const { promise: lost, resolve } = Promise.withResolvers<string>();
    let activeMs = nowMs();
    const polls = tasks.every(SENDER_POLL_MS, () => {
      if (isActive(from)) activeMs = nowMs();
      if (nowMs() - activeMs >= SENDER_AWAY_MS_MAX) resolve("it became unreachable");
    });
    return Promise.race([ask.database(from), lost]).finally(() => polls.cancel());
  }

  async #load(file: File, index: number): Promise<Built> {
    const { options, directory } = this.#parts;
    // Old values stay in the file: a member may not have the memory for all of them.
    const held = directory.database.adopt(file);
    const valueFile = options.keepsOldValues ? undefined : heldValueFile(held, file.path, options);
    try {
      const state = await loadBeside(this.#parts, await BoltDatabase.open(file), valueFile);
      const { meta, keyspace, membership, compaction } = state;
      if (meta.index !== index) throw new Error(`the database holds the state after entry ${meta.index}, not ${index}`);
      if (valueFile === undefined) await held.release();
      return { ...state, index, replay: new ReplayedState({ ...this.#parts, keyspace, membership }, compaction) };
    } catch (error) {
      await held.release();
      throw error;
    }
  }

  /**
   * Replays this member's applied entries onto `built`. Calls `onEven` once both states have the same applied index,
   * and no entry or checkpoint is in progress on the old state.
   */
  async #follow<Result>(built: Built, onEven: () => Result): Promise<Result> {
    const { tasks, raft, replica, checkpointer } = this.#parts;
    while (replica.appliedIndex < built.index) await tasks.sleep(POLL_MS);
    for (let count = 1;;) {
      tasks.throwIfStopped();
      while (built.replay.compaction !== undefined) {
        if (built.replay.compaction.step(JOB_STEP_BUDGET) === "done") built.replay.compaction = undefined;
        else await yieldToOthers(this.#parts);
      }
      if (built.index < replica.appliedIndex) {
        if (raft.log.offset > built.index) {
          throw new Error(
            `the entries written during the rebuild exceed the in-memory log, which starts after ${raft.log.offset}`,
          );
        }
        await built.replay.applyAfterReads(raft.log.entry(built.index + 1));
        built.index++;
        if (count++ % REBUILD_ENTRIES_PER_TURN === 0) await yieldToOthers(this.#parts);
      } else if (["whole", "broken"].includes(replica.phase) && !checkpointer.isRunning) return onEven();
      else await tasks.sleep(POLL_MS);
    }
  }
}

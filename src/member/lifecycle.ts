/** Starts and stops the subsystems of a member in the right order. */
import { idText } from "../cluster/membership/mod.ts";
import type { Certify } from "../replication/mod.ts";
import { WriteGivenUp } from "../io/disk.ts";
import type { Subsystems } from "./assemble.ts";
import { advanceElection, defragmentAtStart } from "./startup/mod.ts";
import { CorruptionError } from "./integrity/mod.ts";
import type { MemberDatabase } from "./database/mod.ts";

/** The interval between purges of old files (etcd's value). */
const PURGE_INTERVAL_MS = 30_000;
/** An idle member with enough space checks checkpoints and capacity only this often, since both depend on writes. */
const IDLE_UPKEEP_MS = 450;

/** The default time that a stop may spend writing the database. */
const SAVE_MS = 1000;

export class Lifecycle {
  readonly #parts: Subsystems;
  readonly #database: MemberDatabase;
  readonly #ready = Promise.withResolvers<void>();
  #onFailure: (reason: Error) => void = () => {};
  #hasFailed = false;
  #wasBehind = false;
  #upkeepMs = 0;
  #stopping: Promise<void> | undefined;

  constructor(parts: Subsystems, database: MemberDatabase) {
    this.#parts = parts;
    this.#database = database;
    this.#ready.promise.catch(() => {});
  }

  /** Resolves once this member has published its name and client URLs. Rejects if it stops or fails before that. */
  get whenReady(): Promise<void> {
    return this.#ready.promise;
  }

  /** Starts the member. A fatal error during the start rejects the promise instead of calling `onFatal`. */
  async begin(): Promise<void> {
    const failure = new Promise<never>((_, reject) => this.#onFailure = reject);
    try {
      await Promise.race([this.#start(), failure]);
    } catch (error) {
      // The first error is the reason of the failure. A second one while closing would only hide it.
      await this.stop().catch(() => {});
      throw error;
    }
  }

  /** Handles a fatal error. Pending requests are not settled, since it is unknown whether they reached the disk. */
  fail(reason: Error): void {
    this.#hasFailed = true;
    this.#stopDuties();
    this.#onFailure(reason);
  }

  /** Stops the member: fails pending requests and closes the files. Further calls return the same promise. */
  stop(endMs?: number): Promise<void> {
    return this.#stopping ??= this.#stop(endMs);
  }

  async #start(): Promise<void> {
    const { options, tasks, impairments } = this.#parts.common;
    const { bootstrapped } = this.#parts;
    const { ownMembership, peers } = this.#parts.cluster;
    const { checkpointer } = this.#parts.database;
    const { lineage, firstContact, quarantine } = this.#parts.integrity;
    impairments.set("STARTING", true);
    await lineage.load();
    await quarantine.load();
    await this.#parts.tokens.load();
    // Measure free disk space before accepting any entry, because the leader immediately sends all that this member has
    // missed.
    await this.#parts.database.space.measure();
    if (bootstrapped.breakage !== undefined) {
      const { replica } = this.#parts.common;
      replica.beginSteps();
      replica.failSteps();
      quarantine.onBroken(bootstrapped.breakage);
    }
    tasks.every(options.tickMs, () => this.#tick());
    await this.#applyCommitted();
    ownMembership.update();
    await firstContact.prepare();
    this.#throwIfStopped();
    peers.start(bootstrapped.clusterId, bootstrapped.others);
    firstContact.start();
    if (bootstrapped.isRestart && !quarantine.isOn) await this.#checkData();
    this.#throwIfStopped();
    if (this.#isAlone) await this.#electItself();
    else this.#awaitElection();
    const ready = this.#becomeReady();
    if (options.transport === undefined) await ready;
    else ready.catch((error) => this.#ready.reject(error));
    this.#startDuties();
    tasks.repeat(PURGE_INTERVAL_MS, () => checkpointer.purge());
    await checkpointer.purge();
    this.#onFailure = options.onFatal;
  }

  /**
   * Checks the data against the peers. If it differs from a majority's, the member starts in quarantine. Any other
   * mismatch fails the start.
   */
  async #checkData(): Promise<void> {
    const { checks: corruptionChecks, quarantine } = this.#parts.integrity;
    try {
      await corruptionChecks.checkAtStart();
    } catch (error) {
      if (!(error instanceof CorruptionError) || await quarantine.onReport() !== "accepted") throw error;
    }
  }

  /** Applies committed entries first. They bring the configuration in which this member may campaign. */
  async #applyCommitted(): Promise<void> {
    const { replica, appliedWaits, nowMs } = this.#parts.common;
    const { bootstrapped: { raft: { commitIndex } }, loop } = this.#parts;
    loop.wake();
    // A wait can time out, because a membership change is applied only once the disk has its commit index.
    while (replica.appliedIndex < commitIndex && !loop.isStopped) {
      await new Promise((resolve) => appliedWaits.add(commitIndex, replica.appliedIndex, nowMs(), resolve));
    }
    this.#throwIfStopped();
  }

  /** Throws if the start has already failed, so that no further work begins that nothing would stop. */
  #throwIfStopped(): void {
    if (this.#parts.loop.isStopped) throw new Error("the member is stopped");
  }

  /** Whether this member is the only voter. */
  get #isAlone(): boolean {
    const { voters } = this.#parts.bootstrapped.raft.confState;
    return voters.length === 1 && voters[0] === this.#parts.common.memberId;
  }

  /**
   * Elects the only voter. Entries acknowledged before the restart count as committed only once it leads, so a
   * linearizable read waits for that. The read may time out if the rest of the log adds voters whose votes are needed.
   */
  async #electItself(): Promise<void> {
    const { options: { log }, memberId } = this.#parts.common;
    const { bootstrapped: { raft }, loop, requests } = this.#parts;
    log.info("started as single-node; fast-forwarding election ticks", { "local-member-id": idText(memberId) });
    raft.campaign();
    loop.wake();
    await new Promise<void>((resolve) => requests.linearizableRead(() => resolve()));
  }

  #awaitElection(): void {
    const { options: { clock, log, electionTicks, advancesInitialElection }, memberId } = this.#parts.common;
    const { peers } = this.#parts.cluster;
    const { loop } = this.#parts;
    if (advancesInitialElection ?? true) {
      return advanceElection({ clock, log, memberId, electionTicks, peers, loop });
    }
    log.info("skipping initial election tick advance", { "election-ticks": electionTicks });
  }

  /** The steps of a start that need a leader. */
  async #becomeReady(): Promise<void> {
    const { options } = this.#parts.common;
    const { publication } = this.#parts;
    const { versions } = this.#parts.cluster;
    await publication.run();
    // A leader first decides the cluster version. On any other member this resolves at once.
    await new Promise<void>((resolve) => versions.start(resolve));
    // Wait for the namespace definitions, or the first requests would bypass the namespaces' limits.
    await this.#parts.serving.facade.namespaces.directory.loading;
    await this.#parts.tokens.start();
    defragmentAtStart(this.#database, options.bootstrapDefragThresholdSize ?? 0, options.log);
    this.#parts.common.impairments.set("STARTING", false);
    this.#ready.resolve();
    this.#parts.integrity.onReady();
  }

  #tick(): void {
    const { options: { clock }, keyspace, impairments } = this.#parts.common;
    const { loop, requests, disk, space } = this.#parts;
    const { leadership, diskHandOver } = this.#parts.leading;
    const { reconfiguration } = this.#parts.cluster;
    const { appliedWaits, timeoutMs } = this.#parts.common;
    loop.tick();
    const nowMs = clock.monotonicMs();
    leadership.tick(nowMs);
    disk.tick();
    diskHandOver.tick(disk);
    impairments.noteOthers(leadership.expectsOtherLeader);
    // Calls are ended only once. A later one belongs to a call that was woken by the catch-up, such as a waiting Lock.
    const isBehind = impairments.turnsAway && impairments.outage?.servesOnly === "whileBehind";
    const hasFallenBehind = isBehind && !this.#wasBehind;
    this.#wasBehind = isBehind;
    keyspace.watchHub.tick(nowMs);
    if (hasFallenBehind) requests.expireAll(nowMs);
    else requests.expire(nowMs);
    // A membership change must end with the read that it waits for, or it would be checked against stale state.
    reconfiguration.expire(nowMs, hasFallenBehind ? 0 : timeoutMs, leadership.whyTimedOut);
    appliedWaits.expire(nowMs, timeoutMs);
    this.#parts.database.eviction.tick(nowMs);
    // The check for peers with diverged logs runs on every tick, whereas `#upkeep` slows down on an idle member. A
    // member that waits for a quorum may be idle, and an election may follow a new connection at once.
    this.#parts.integrity.forkGuard.tick();
    if (!loop.isIdle || space.capacity.isLimited || nowMs - this.#upkeepMs >= IDLE_UPKEEP_MS) {
      this.#upkeep(nowMs);
    }
  }

  #upkeep(nowMs: number): void {
    this.#upkeepMs = nowMs;
    this.#parts.database.checkpointer.consider(nowMs);
    this.#parts.space.capacity.tick(nowMs);
    void this.#parts.bootstrapped.data.failover.saveNewTerm();
  }

  #startDuties(): void {
    const { leaseDuties: duties, revisionTimes } = this.#parts.serving;
    const { monitor: space, startAutoCompaction, compactions } = this.#parts.space;
    const { metrics, bootstrapped } = this.#parts;
    this.#parts.integrity.start();
    const { compaction } = bootstrapped;
    duties.start();
    space.start();
    metrics.start();
    void revisionTimes.start(this.whenReady);
    startAutoCompaction();
    if (compaction !== undefined) compactions.start(compaction);
  }

  /** Writes the applied entries that the WAL lacks. Returns undefined if it cannot get all of them. */
  async #completeWal(): Promise<Certify | undefined> {
    const certify = await this.#parts.loop.driver.writeApplied();
    const message = "stopping before a received snapshot is saved; the next start catches up from the leader";
    if (certify === undefined) this.#parts.common.log.warn(message);
    return certify;
  }

  /** Stops all timers and background tasks. */
  #stopDuties(): void {
    this.#parts.common.tasks.stop(new WriteGivenUp("the member is stopped"));
  }

  async #stop(endMs: number | undefined): Promise<void> {
    const parts = this.#parts;
    const saveEndMs = endMs ?? parts.common.options.clock.monotonicMs() + SAVE_MS;
    this.#stopDuties();
    parts.common.replica.stop();
    parts.loop.driver.dropWaits();
    await parts.integrity.quarantine.settled();
    await parts.integrity.lineage.settled();
    await parts.database.checkpointer.stop();
    const stopped = parts.loop.stop();
    await parts.database.install.settled();
    await stopped;
    await parts.cluster.peers.stop();
    parts.requests.stop();
    parts.cluster.reconfiguration.stop();
    parts.common.appliedWaits.stop();
    this.#ready.reject(new Error("the member is stopped"));
    // After a failure it is unknown what the disk does with another write.
    const certify = this.#hasFailed ? undefined : await this.#completeWal();
    await parts.serving.revisionTimes.stop();
    if (!this.#hasFailed) await parts.tokens.stop();
    if (!this.#hasFailed) await parts.bootstrapped.data.failover.save();
    const isWhole = parts.common.replica.phase === "whole";
    if (certify !== undefined && isWhole) await parts.database.checkpointer.saveLast(certify, saveEndMs);
    await parts.bootstrapped.wal.close();
    await parts.bootstrapped.directory.close();
  }
}

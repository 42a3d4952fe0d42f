/**
 * The autopilot's loop: poll, decide, act. `prepare` runs it for an empty disk, `admit` for opened data, `steer` for a
 * member.
 */

import { randomUUID } from "node:crypto";
import { type Condition, isSpare } from "../../base/conditions/condition.ts";
import { assert } from "../../base/assert.ts";
import {
  combine,
  decideEmpty,
  decideMember,
  decideWithoutWal,
  type Decision,
  isOnlyVoter,
  judgeData,
  type Report,
  type View,
  witnessesOf,
} from "../../cluster/autopilot/mod.ts";
import type { AutopilotSettings, Config } from "../../config/mod.ts";
import type { Logger } from "../../io/log.ts";
import type { TlsClient } from "../../io/net.ts";
import { systemClock as clock, systemDisk, systemEntropy, systemNetwork } from "../../io/system/mod.ts";
import { type AutopilotEvent, type ClusterOrigin, type Member, MemberRemovedError } from "../../member/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { idFromText, idText, type OpenedData } from "../../cluster/membership/mod.ts";
import type { PeerTransport } from "../../cluster/peer/mod.ts";
import { recoverCommand } from "../conditions.ts";
import { BackupWait, FIRST_LOOK_MS_MAX } from "./backup_wait.ts";
import { Backups, restoreBackup } from "./backups.ts";
import { ClusterSize } from "./cluster_size.ts";
import { DataKeeper } from "./data_keeper.ts";
import { DiskState } from "./disk_state.ts";
import type { DiskRecord } from "./formats.ts";
import { MemberControls } from "./member_controls.ts";
import { Narrator } from "./narrator.ts";
import { type Polled, ReportPoller } from "./report_poller.ts";

/** The pause between polls during the first BUSY_MS after the decision has changed, when the next step is near. */
const BUSY_PAUSE_MS = 150;
const IDLE_PAUSE_MS = 1000;
const BUSY_MS = 5000;
/** The interval between two reads of the backup while the member does not serve. */
const BACKUP_READ_INTERVAL_MS = 10_000;
/** A running member asks each of its peers for a report within this time: a pause, a round, and a margin. */
const ASKED_WITHIN_MS = 3 * IDLE_PAUSE_MS;

type OnWait = (conditions: readonly Condition[]) => void;

/** The member must stop serving. Its data stays where it is. */
export class HeldError extends Error {}

/** The data is to be set aside, and no client has ever written to it. */
export class UnusedDataError extends MemberRemovedError {}

export interface PilotParts {
  readonly config: Config;
  readonly settings: AutopilotSettings;
  readonly log: Logger;
  readonly tls: TlsClient;
  readonly transport: PeerTransport;
  /** Throws if this member must not found a cluster. */
  readonly checkFounding: () => void;
}

/**
 * The options that the autopilot supplies for the member's start. `origin` is called only if its WAL is missing or has
 * no entry yet.
 */
export interface Start {
  readonly name: string;
  readonly clusterToken: string;
  readonly origin: () => Promise<ClusterOrigin>;
  /**
   * Resolves when the autopilot allows the member to take part in Raft with the data that it has opened. Rejects with
   * MemberRemovedError if the data is to be set aside.
   */
  readonly admit: (data: OpenedData) => Promise<void>;
}

export class Pilot {
  readonly #parts: PilotParts;
  readonly #state: DiskState;
  readonly #size: ClusterSize;
  readonly #poller: ReportPoller;
  readonly #narrator: Narrator;
  readonly #backups: Backups;
  /** A random ID of this process, which tells copies of one disk apart. */
  readonly #instance = randomUUID();
  readonly #tasks = new TaskGroup(clock);
  /** When each member last asked for a report while this member's disk was empty, by its ID. */
  readonly #askedMs = new Map<string, number>();
  #keeper: DataKeeper | undefined;
  #backupWait: BackupWait | undefined;
  #sizeProblem: Decision | undefined;
  #controls: MemberControls | undefined;
  /** The ID of the cluster that this member asks to be added to. */
  #joins: string | undefined;
  #last = { decision: combine([]), sinceMs: clock.monotonicMs() };

  private constructor(parts: PilotParts, state: DiskState, size: ClusterSize) {
    const { config, settings, log, tls, transport } = parts;
    this.#parts = parts;
    this.#state = state;
    this.#size = size;
    this.#poller = new ReportPoller({
      settings,
      network: systemNetwork,
      clock,
      tls,
      hasSecret: config.secretFile !== "",
    });
    this.#narrator = new Narrator(clock, log);
    this.#backups = new Backups(config, settings);
    transport.serveReports((askerId) => {
      this.#poller.onAsked(askerId);
      if (askerId !== "" && this.#stage === "empty") this.#askedMs.set(askerId, clock.monotonicMs());
      this.#backupWait?.onPeer(askerId);
      return JSON.stringify(this.#report(askerId));
    });
  }

  static async open(parts: PilotParts): Promise<Pilot> {
    const size = await ClusterSize.open(parts.settings.size);
    return new Pilot(parts, await DiskState.open({ ...parts, disk: systemDisk, clock, entropy: systemEntropy }), size);
  }

  get events(): readonly AutopilotEvent[] {
    return this.#narrator.events;
  }

  /** The reasons why the autopilot waits, once the member takes part in Raft. */
  get conditions(): readonly Condition[] {
    return this.#narrator.conditions;
  }

  /**
   * Resolves once the member has data, or has decided to found or join a cluster. `onWait` gets the reasons for
   * waiting, until the member may take part in Raft.
   */
  async prepare(onWait: OnWait): Promise<Start> {
    const { config, log } = this.#parts;
    // Give the members of an earlier cluster the time to ask, before this member founds one by itself.
    if (this.#stage === "empty" && this.#size.value === 1) await this.#tasks.sleep(ASKED_WITHIN_MS);
    while (this.#state.lacksWal || this.#stage === "empty") {
      const view = { ...await this.#pollPeers(), askerIds: this.#recentAskerIds() };
      const { lacksWal } = this.#state;
      if (lacksWal || view.peers.some(({ stage }) => stage !== "empty")) this.#backups.forget();
      else void this.#backups.refreshSource(BACKUP_READ_INTERVAL_MS);
      const decision = lacksWal ? decideWithoutWal(view) : decideEmpty(view);
      await this.#record(decision);
      onWait(this.#tell(decision, this.#backups.problem));
      if (this.#state.lacksWal || this.#stage === "empty") await this.#pause(decision);
      if (this.#state.lacksWal) await this.#state.load();
    }
    onWait([]);
    const { plan, disk, stage } = this.#state.record;
    if (plan?.restores && !this.#state.hasWal) {
      await this.#backups.refreshSource(BACKUP_READ_INTERVAL_MS);
      if (!await restoreBackup(config, plan, this.#backups.source, log, () => this.#admitOpenData())) {
        // The other founders only join a restored cluster, so none has acted on the plan, and it can be given up.
        await this.#state.withdraw();
        return await this.prepare(onWait);
      }
    }
    this.#backups.forget();
    // The backup is read while the data is opened.
    if (this.#state.hasWal) void this.#backups.own.refresh(0);
    // Use the name in the founding plan even if this member was renamed since, because every founder must write the
    // same first log entries.
    const founder = stage === "decided" ? plan?.founders.find((founder) => founder.disk === disk) : undefined;
    return {
      name: founder?.name ?? config.name,
      clusterToken: plan?.token ?? "",
      origin: () => this.#origin(),
      admit: (data) =>
        this.#admit(this.#keeper = new DataKeeper(data, clock, (text) => this.#narrator.warn(text)), onWait),
    };
  }

  /**
   * Runs until `stop`. `onFailure` gets a MemberRemovedError if the data is to be set aside, or a HeldError if the
   * member must stop serving and keep its data.
   */
  async steer(member: Member, onFailure: (reason: Error) => void): Promise<void> {
    const { record } = this.#state;
    const disk = idText(member.id);
    if (record.stage !== "begun" || record.disk !== disk) {
      // If the member ID differs from that of the last start, the operator has put other data here.
      const isStale = record.stage === "empty" || record.stage === "begun";
      await this.#state.save({ ...isStale ? {} : record, disk, stage: "begun" });
    }
    const keeper = this.#keeper!;
    const controls = this.#controls = new MemberControls(member, keeper.data, this.#parts.transport, clock);
    this.#run(keeper, controls).catch((error) => this.#tasks.isStopped || onFailure(error));
  }

  stop(): void {
    this.#tasks.stop();
    this.#poller.close();
    this.#backups.forget();
  }

  /** Checks the data against the peers and the backup, and resolves once the member may take part in Raft. */
  async #admit(keeper: DataKeeper, onWait: OnWait): Promise<void> {
    // An only voter waits longer for reports. Any other member needs a quorum to serve, and keeps polling meanwhile.
    const patienceMs = isOnlyVoter(keeper.data.standing()) ? FIRST_LOOK_MS_MAX : undefined;
    const backupRead = this.#state.hasWal &&
      Promise.race([this.#backups.own.refresh(Infinity), this.#tasks.sleep(FIRST_LOOK_MS_MAX).catch(() => {})]);
    if (this.#state.hasWal && this.#backups.own.state !== "none") this.#expectBackup(keeper);
    for (;;) {
      const askedMs = clock.monotonicMs();
      const view = await this.#pollPeers(patienceMs);
      const hasLeader = view.peers.some(({ cluster }) => cluster?.hasLeader);
      if (hasLeader) this.#backupWait?.end();
      for (const { disk } of view.peers) this.#backupWait?.onPeer(disk, askedMs);
      if (!hasLeader) await backupRead;
      const decision = await this.#resolve(keeper) ?? keeper.finalHold ?? judgeData(this.#withFloor(view, keeper));
      if (decision === undefined) break;
      await this.#obey(keeper, decision);
      onWait(this.#tell(decision));
      void this.#backups.own.refresh(BACKUP_READ_INTERVAL_MS);
      await this.#pause(decision);
    }
    this.#tell(combine([]));
    onWait([]);
    await keeper.admit();
  }

  #expectBackup(keeper: DataKeeper): void {
    keeper.data.floor.late = this.#backupWait = new BackupWait({
      clock,
      standing: keeper.data.standing(),
      hasLeader: () => this.#report("").data!.state === "serving",
      look: async () => {
        await this.#backups.own.retry();
        if (this.#tasks.isStopped) return false;
        const alone = this.#viewOf({ peers: [], silent: [], discovered: new Set(), listed: undefined });
        return judgeData(this.#withFloor(alone, keeper)) !== undefined;
      },
    });
  }

  /** Acts on `keelson resolve`. Returns the decision to set the data aside, if that was asked for. */
  async #resolve(keeper: DataKeeper): Promise<Decision | undefined> {
    const resolution = await keeper.takeResolution();
    if (resolution === "discard") return { kind: "set_aside", reason: "an operator has given up this data" };
    if (resolution === "keep") {
      this.#parts.log.warn("an operator has lifted the hold on this data");
      this.#backups.overrule();
      this.#backupWait?.end();
    }
    return undefined;
  }

  /**
   * Updates the view with the latest local state and backup, and records in the `Floor` which log entries the peers and
   * the backup show to be committed.
   */
  #withFloor(seen: View, { data: { floor } }: DataKeeper): View {
    const view = { ...seen, own: this.#report(""), archived: this.#backups.own.archived };
    for (const witness of witnessesOf(view)) floor.raise(witness);
    return { ...view, witnesses: floor.witnesses, backupUrl: this.#backups.own.address };
  }

  async #run(keeper: DataKeeper, controls: MemberControls): Promise<never> {
    for (;;) {
      const seen = await this.#pollPeers();
      // From here to the proposal nothing is awaited, so the decision rests on the current member list.
      const view = { ...this.#withFloor(seen, keeper), ...controls.observe(seen.peers) };
      const decision = decideMember(view);
      assert(!("id" in decision) || view.own.cluster!.isLeader, "only the leader changes the membership");
      const error = await controls.execute(decision);
      this.#tasks.throwIfStopped();
      await this.#obey(keeper, decision);
      if (decision.kind === "hold") {
        this.#parts.log.warn("autopilot stops this member", { reason: decision.reason });
        throw new HeldError(decision.reason);
      }
      if (error === undefined) this.#tell(decision);
      else this.#narrator.tellFailure(decision, error);
      await keeper.learn(view);
      // The timelines that were read are out of date once this member's cluster writes to the backup.
      if (view.own.data!.state !== "serving") void this.#backups.own.refresh(BACKUP_READ_INTERVAL_MS);
      else if (view.archived.length > 0) this.#backups.own.forget();
      // Pause longer after a refused change, because the member logs every refusal.
      await this.#pause(decision, error !== undefined);
    }
  }

  /**
   * Executes the decisions that concern this member's data: a lasting "hold" is recorded, and "set_aside" throws
   * a MemberRemovedError. Other decisions are ignored.
   */
  async #obey(keeper: DataKeeper, decision: Decision): Promise<void> {
    if (decision.kind === "hold") await keeper.hold(decision);
    if (decision.kind !== "set_aside") return;
    this.#tell(decision);
    throw decision.isUnused ? new UnusedDataError() : new MemberRemovedError();
  }

  /**
   * Reports the decision and returns the reasons for waiting. Unless the decision is an action, those include `problem`
   * and any problem with the cluster size file.
   */
  #tell(decision: Decision, problem?: Decision): readonly Condition[] {
    const problems = [this.#sizeProblem, problem].flatMap((one) => one ?? []);
    const told = combine([...decision.kind === "none" ? [] : [decision], ...problems]);
    this.#narrator.tell(told);
    return told.conditions ?? [];
  }

  async #pollPeers(patienceMs?: number): Promise<View> {
    this.#sizeProblem = await this.#size.refresh();
    const own = this.#report("");
    const others = own.data?.members.filter(({ id }) => id !== own.data!.memberId) ?? [];
    const isSearching = this.#last.decision.kind !== "none" && !isSpare(this.#last.decision.conditions ?? []);
    const recorded = others.flatMap(({ peerUrls }) => peerUrls);
    const polled = await this.#poller.run({ own, recorded, isSearching, patienceMs });
    this.#tasks.throwIfStopped();
    return this.#viewOf(polled);
  }

  #recentAskerIds(): string[] {
    const nowMs = clock.monotonicMs();
    for (const [id, askedMs] of this.#askedMs) if (nowMs - askedMs > 2 * ASKED_WITHIN_MS) this.#askedMs.delete(id);
    return [...this.#askedMs.keys()];
  }

  #viewOf(polled: Polled): View {
    const { config } = this.#parts;
    const { archived, address: backupUrl } = this.#backups.source;
    const settings = { backupUrl, commands: commandsOf(config, backupUrl), learnersMax: config.maxLearners };
    return {
      ...polled,
      ...settings,
      own: this.#report(""),
      isAdopting: this.#state.hasWal && this.#state.record.stage === "empty",
      isWalDirDedicated: config.isWalDirDedicated,
      archived,
      witnesses: [],
      contacts: new Map(),
      leadingMs: 0,
    };
  }

  get #stage(): Report["stage"] {
    if (this.#controls !== undefined) return "member";
    const { hasWal, lacksWal, record } = this.#state;
    return hasWal || lacksWal || record.stage === "decided" ? "starting" : "empty";
  }

  #report(askerId: string): Report {
    const { config, settings } = this.#parts;
    const { record: { disk, plan, stage }, hasWal, wasMember } = this.#state;
    const hasStalled = this.#controls?.canLead === false && settings.priority > 0;
    const urls = config.initialAdvertisePeerUrls;
    const peerUrl = (urls.find(({ scheme }) => scheme === settings.scheme) ?? urls[0]).text;
    const cluster = this.#controls?.report(askerId);
    return {
      disk,
      instance: this.#instance,
      name: config.name,
      peerUrl,
      size: this.#size.value,
      ...this.#poller.report,
      priority: hasStalled ? 0 : settings.priority,
      hasStalled,
      stage: this.#stage,
      // If the operator has put a WAL on a disk that had agreed to a founding plan, that plan was never executed.
      plan: hasWal && stage === "empty" ? undefined : plan,
      joins: this.#joins,
      wasMember,
      ...this.#backups.report,
      cluster,
      data: this.#keeper?.report(cluster?.hasLeader ?? false),
    };
  }

  /** Executes a decision of a member whose disk is empty. */
  async #record(decision: Decision): Promise<void> {
    const state = this.#state;
    const { disk, stage } = state.record;
    assert(
      (stage === "empty" && !state.hasWal) || decision.kind === "wait" || decision.kind === "set_aside",
      "an identity that has decided, or has had a WAL, neither founds nor joins again",
    );
    this.#joins = decision.kind === "apply" ? decision.clusterId : undefined;
    switch (decision.kind) {
      case "propose": {
        const { founders, restores } = decision;
        return await this.#vote({ token: randomUUID(), founders, restores });
      }
      case "promise":
        return await this.#vote(decision.plan);
      case "withdraw":
        return await state.withdraw();
      case "found":
        return await state.save({ disk, stage: "decided", plan: decision.plan });
      case "join": {
        const { clusterId, members } = decision;
        return await state.save({ disk, stage: "decided", joined: { clusterId, members } });
      }
      case "set_aside":
        return await state.setAside();
    }
  }

  /**
   * A refusal must precede the vote: the plan fixes the peer URLs, which a secret that is added later would change. A
   * restore is judged by `#admitOpenData` instead, since only its data shows whether it has authentication.
   */
  async #vote(plan: NonNullable<DiskRecord["plan"]>): Promise<void> {
    if (!plan.restores) this.#parts.checkFounding();
    await this.#state.save({ disk: this.#state.record.disk, stage: "empty", plan });
  }

  /** Restored data without authentication founds an open cluster. */
  async #admitOpenData(): Promise<void> {
    try {
      this.#parts.checkFounding();
    } catch (refusal) {
      // No other founder has acted on the plan. The next start makes a new one, with the peer URLs of its settings.
      await this.#state.withdraw();
      throw refusal;
    }
  }

  #origin(): Promise<ClusterOrigin> {
    const { disk, stage, plan, joined } = this.#state.record;
    if (joined !== undefined) {
      const members = joined.members.map((member) => ({ ...member, id: idFromText(member.id)!, clientUrls: [] }));
      return Promise.resolve({
        existing: { clusterId: idFromText(joined.clusterId)!, memberId: idFromText(disk)!, members },
      });
    }
    // Bootstrap from the founding plan even if this member has started before. It may have been stopped before its WAL
    // showed the first entries as committed.
    if (plan !== undefined && stage !== "empty") {
      return Promise.resolve({ initial: plan.founders.map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })) });
    }
    const { dataDir } = this.#parts.config;
    return Promise.reject(
      new Error(`the WAL in ${dataDir} has no entry, and was not created by --cluster-peers: move the directory away`),
    );
  }

  #pause(decision: Decision, isSlow = false): Promise<void> {
    const nowMs = clock.monotonicMs();
    if (decision.reason !== this.#last.decision.reason) this.#last = { decision, sinceMs: nowMs };
    const isBusy = !isSlow && nowMs - this.#last.sinceMs < BUSY_MS;
    return this.#tasks.sleep(isBusy ? BUSY_PAUSE_MS : IDLE_PAUSE_MS);
  }
}

/** Returns the command lines that messages suggest to the operator, filled in with this member's settings. */
function commandsOf(config: Config, source: string): View["commands"] {
  const { dataDir, backupKeyFile } = config;
  return {
    recover: recoverCommand(config),
    resolve: `keelson resolve --data-dir ${dataDir}`,
    restore: `keelson backup restore --from ${source || "URL"}${
      backupKeyFile && ` --backup-key-file ${backupKeyFile}`
    }`,
  };
}

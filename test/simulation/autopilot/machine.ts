/**
 * One machine, in the place of `server/autopilot`: it collects reports one by one, calls the production decision
 * functions, and executes the action. Every `yield` is a point at which anything can happen, a kill included.
 */

import {
  type Contact,
  type DataReport,
  decideEmpty,
  decideMember,
  type Decision,
  isOnlyVoter,
  judgeData,
  learnHistory,
  type Plan,
  type Report,
  type Silence,
  startsAfter,
  type View,
} from "../../../src/cluster/autopilot/mod.ts";
import type { Group } from "./group.ts";
import type { World } from "./world.ts";

/** What survives a kill. */
export interface Disk {
  readonly id: string;
  readonly wasMember: boolean;
  plan?: Plan | undefined;
  /** From the durable decision to found or join on. `logSize` entries of the group's log are on this disk. */
  seat?: Seat;
  /** When an operator has put it into its machine. */
  readonly mountedMs?: number;
}

export interface Seat {
  group: Group;
  readonly memberId: string;
  logSize: number;
  term?: number;
  starts?: readonly string[];
  supersededBy?: string | undefined;
}

/** What a kill erases. */
export interface Process {
  readonly instance: string;
  readonly steps: Generator<void, never>;
  /** The size file as last read. */
  size: number;
  joins?: string | undefined;
  hasOpenedData: boolean;
  finalHold?: Decision;
  /** It takes part in Raft, since `admittedMs`. */
  isMember: boolean;
  admittedMs: number;
  /** The name that has responded last at each listed address. */
  readonly names: Map<string, string>;
  hasCaughtUp: boolean;
  hasReadBackup: boolean;
  /** Until when it believes that there is a leader, or that it is the leader. */
  hasLeaderUntilMs: number;
  leadsUntilMs: number;
  leadsSinceMs: number;
  /** Since when each other member has been connected, or has been away. */
  readonly contacts: Map<string, { connectedSinceMs?: number | undefined; seenMs: number }>;
}

/** Ticks between two rounds. */
const PAUSE_TICKS_MAX = 5;
const SERVING_GRACE_MS = 10_000;

export class Machine {
  readonly index: number;
  readonly name: string;
  readonly priority: number;
  readonly #world: World;
  address: number;
  disk: Disk;
  /** Undefined: it is down. */
  process: Process | undefined;
  /** Machines on different sides of a partition cannot reach each other. */
  side = 0;
  latest: Decision | undefined;

  constructor(world: World, index: number, priority: number) {
    this.#world = world;
    this.index = index;
    this.name = `db-${index}`;
    this.priority = priority;
    this.address = index;
    this.disk = this.newDisk(false);
  }

  get peerUrl(): string {
    return `https://${
      this.#world.setup.advertises === "name" ? `${this.name}.db.test` : `10.0.0.${this.address}`
    }:2380`;
  }

  newDisk(wasMember: boolean): Disk {
    return { id: this.#world.newId(), wasMember };
  }

  start(): void {
    this.latest = undefined;
    this.process = {
      steps: this.#run(),
      size: this.#world.size,
      instance: this.#world.newId(),
      hasOpenedData: false,
      isMember: false,
      admittedMs: 0,
      names: new Map(),
      hasCaughtUp: false,
      hasReadBackup: false,
      hasLeaderUntilMs: 0,
      leadsUntilMs: 0,
      leadsSinceMs: 0,
      contacts: new Map(),
    };
  }

  report(askerId = ""): Report {
    const { nowMs, setup, hasBackup } = this.#world;
    const { id: disk, plan, seat, wasMember } = this.disk;
    const process = this.process!;
    const configuration = seat?.group.log[seat.logSize - 1];
    return {
      disk,
      instance: process.instance,
      name: this.name,
      peerUrl: this.peerUrl,
      size: process.size,
      priority: this.priority,
      stage: seat === undefined ? "empty" : process.isMember ? "member" : "starting",
      plan,
      joins: seat === undefined ? process.joins : undefined,
      wasMember,
      backup: setup.backup === "none" ? "none" : !process.hasReadBackup ? "unknown" : hasBackup ? "present" : "empty",
      restoresIfEmpty: setup.backup === "restore",
      cluster: seat === undefined || !process.isMember ? undefined : {
        clusterId: seat.group.id,
        memberId: seat.memberId,
        isLeader: nowMs < process.leadsUntilMs,
        hasLeader: nowMs < process.hasLeaderUntilMs,
        isReady: process.hasCaughtUp,
        appliedIndex: seat.logSize,
        members: configuration?.members ?? [],
        removed: configuration?.removed ?? [],
        acknowledged: seat.group.leader === process ? seat.group.matches.get(askerId) : undefined,
      },
      data: seat !== undefined && process.hasOpenedData ? this.#dataReport(seat, process) : undefined,
    };
  }

  #dataReport({ group, memberId, logSize, term = 1, starts = [], supersededBy }: Seat, process: Process): DataReport {
    const entry = group.log[logSize - 1];
    const positionOf = (index: number) => ({ index, term: group.log[index - 1]?.term ?? 0 });
    const isServing = process.hasLeaderUntilMs > 0 && this.#world.nowMs < process.hasLeaderUntilMs + SERVING_GRACE_MS;
    return {
      ...{ history: group.history, memberId, term, starts, supersededBy, appliedIndex: logSize, isChanging: false },
      last: positionOf(logSize),
      lastWrite: positionOf(entry === undefined ? 0 : group.lastWrite(logSize)),
      revision: (entry?.writes.length ?? 0) + 1,
      members: entry?.members ?? [],
      state: process.isMember ? (isServing ? "serving" : "running") : process.finalHold ? "stopped" : "held",
    };
  }

  *#run(): Generator<void, never> {
    const world = this.#world, { random, checkers } = world;
    const process = this.process!;
    for (;;) {
      for (let ticks = random.within(1, PAUSE_TICKS_MAX); ticks > 0; ticks--) yield;
      // A kubelet updates the file in each pod at a different time.
      if (random.chance(0.3)) process.size = world.size;
      if (random.chance(0.3)) process.hasReadBackup = true;
      if (this.disk.seat !== undefined) process.hasOpenedData = true;
      const sinceMs = world.nowMs;
      const view = yield* this.#look();
      const decide = { empty: decideEmpty, starting: judgeData, member: decideMember }[view.own.stage];
      const decision = process.finalHold ?? decide(view);
      if (decision === undefined) {
        this.#admit(view.own.data!, sinceMs);
        continue;
      }
      if (process.isMember) this.disk.seat!.starts = learnHistory(view).starts;
      if (decision.reason !== this.latest?.reason && decision.reason !== "") {
        world.tell(`${this.name} ${decision.kind}: ${decision.reason}`);
      }
      this.latest = decision;
      checkers.decided(this, decision, sinceMs);
      // A member proposes in the same turn. An empty disk writes its decision first.
      if (view.own.stage === "empty" && random.chance(0.5)) yield;
      world.count(decision.kind);
      this.#execute(decision, sinceMs);
      world.operator.afterAction(this, decision);
    }
  }

  #admit(data: DataReport, sinceMs: number): void {
    const world = this.#world, seat = this.disk.seat!;
    world.checkers.admitting(this, sinceMs);
    if (isOnlyVoter(data) && seat.logSize < seat.group.log.length) seat.group = seat.group.branch(seat.logSize);
    seat.starts = startsAfter(data, world.newId());
    seat.supersededBy = this.latest = undefined;
    this.process!.isMember = true;
    this.process!.admittedMs = world.nowMs;
  }

  *#look(): Generator<void, View> {
    const world = this.#world, { contacts, names, isMember, admittedMs, hasReadBackup } = this.process!;
    const peers: Report[] = [], silent: Silence[] = [], discovered = new Set<string>();
    const targets = world.resolve(this);
    const known = this.report().data?.members.flatMap(({ peerUrls }) => peerUrls) ?? [];
    for (
      const { address, machine } of [
        ...targets,
        ...known.map((url) => ({ address: undefined, machine: world.at(url) })),
      ]
    ) {
      if (world.random.chance(0.2)) yield;
      const peer = machine();
      if (address !== undefined && peer?.process !== undefined && peer.side === this.side) {
        discovered.add(peer.peerUrl);
        names.set(address, peer.name);
      }
      if (peer === this || peers.some(({ name }) => name === peer?.name)) continue;
      if (peer?.process !== undefined && peer.side === this.side) peers.push(peer.report(this.disk.seat?.memberId));
      else if (address !== undefined) silent.push({ address, reason: "no response" });
    }
    const own = this.report(), { nowMs } = world;
    for (const { cluster, disk, data } of peers) {
      if (data !== undefined && cluster === undefined) continue;
      const contact = contacts.get(cluster?.memberId ?? disk);
      if (contact !== undefined) contact.seenMs = nowMs;
    }
    return {
      own,
      peers,
      silent,
      listed: world.setup.peers === "list"
        ? world.listed(own.size).map(({ name, peerUrl }) => ({ address: peerUrl, name: names.get(name) }))
        : undefined,
      discovered,
      archived: hasReadBackup ? world.archived() : [],
      removed: this.disk.seat?.group.log[this.disk.seat.logSize - 1]?.removed ?? [],
      runningMs: isMember ? nowMs - admittedMs : 0,
      backupUrl: "s3://backup",
      learnersMax: 1,
      contacts: new Map(Array.from(contacts, ([id, { connectedSinceMs, seenMs }]): [string, Contact] => [id, {
        connectedMs: connectedSinceMs === undefined ? undefined : nowMs - connectedSinceMs,
        awayMs: nowMs - seenMs,
      }])),
      leadingMs: own.cluster?.isLeader ? nowMs - this.process!.leadsSinceMs : 0,
    };
  }

  #execute(decision: Decision, sinceMs: number): void {
    const world = this.#world, { disk } = this;
    this.process!.joins = decision.kind === "apply" ? decision.clusterId : undefined;
    switch (decision.kind) {
      case "none":
      case "wait":
      case "apply":
        return;
      case "propose":
        disk.plan = { token: world.newId(), founders: decision.founders, restores: decision.restores };
        return;
      case "promise":
        disk.plan = decision.plan;
        return;
      case "withdraw":
        disk.plan = undefined;
        return;
      case "found":
        world.checkers.founding(this, decision.plan, sinceMs);
        disk.plan = decision.plan;
        disk.seat = {
          group: world.groupOf(decision.plan),
          memberId: `${decision.plan.token}-${this.name}`,
          logSize: 1,
        };
        return world.checkers.seated(this);
      case "join":
        world.checkers.joining(this, decision.members);
        disk.plan = undefined;
        disk.seat = { group: world.groupListing(decision.clusterId, disk.id), memberId: disk.id, logSize: 0 };
        return world.checkers.seated(this);
      case "hold":
        if (decision.lasts === "disk") disk.seat!.supersededBy = decision.reason;
        if (!this.process!.isMember) {
          return void (this.process!.finalHold = decision.lasts === "process" ? decision : undefined);
        }
        disk.seat!.starts = startsAfter(this.report().data!, world.newId());
        return this.start();
      case "set_aside":
        world.checkers.settingAside(this, sinceMs);
        this.disk = this.newDisk(disk.wasMember || disk.seat !== undefined);
        return this.start();
      default:
        return world.consensus.change(this, decision, sinceMs);
    }
  }
}

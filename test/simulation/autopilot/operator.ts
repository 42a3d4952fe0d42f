/** Breaks and resizes the world in episodes. After each, the cluster must recover without help, or say why it cannot. */

import { type Decision, UNSTARTED_REMOVAL_MS } from "../../../src/cluster/autopilot/mod.ts";
import { Violation } from "./checkers.ts";
import { idOf } from "./consensus.ts";
import { type Group, isQuorum } from "./group.ts";
import type { Disk, Machine, Seat } from "./machine.ts";
import type { World } from "./world.ts";

const FAULT_WEIGHTS = {
  wipe: 4,
  kill: 3,
  move: 4,
  resize: 4,
  partition: 2,
  dns: 4,
  oldDisk: 2,
  revert: 3,
  revertFounder: 2,
  clone: 1,
  recover: 1,
  repair: 3,
  wipeAll: 1,
};
export const FAULTS = Object.keys(FAULT_WEIGHTS) as (keyof typeof FAULT_WEIGHTS)[];

const FAULTS_AT_ONCE_MAX = 5;
const RECOVERY_MS_MAX = UNSTARTED_REMOVAL_MS + 60_000;
/** How long a cluster that cannot recover is watched for something that it must not do. */
const REFUSAL_MS = 30_000;
/** Few, so that machines often get an address that another had. */
const ADDRESS_COUNT = 8;

export class Operator {
  readonly #world: World;
  readonly #oldDisks = new Map<Machine, Disk>();
  readonly #snapshots = new Map<Machine, Disk[]>();
  /** The last disk that was an only voter, as it was when its cluster began to grow. */
  #founder: { readonly machine: Machine; readonly disk: Disk } | undefined;
  /** The chance of a kill right after an action. */
  #killChance = 0;
  lastFaultMs = 0;
  /** The sizes that a member may still have read. */
  sizesLately: number[] = [];
  /** No fault but a resize has happened in this episode. */
  isCalm = true;

  constructor(world: World) {
    this.#world = world;
  }

  /** The first episode begins with empty disks, so its faults hit the founding. */
  playEpisode(): void {
    const world = this.#world, { random } = world;
    this.sizesLately = [world.size];
    this.#killChance = random.pick([0, 0, 0.3]);
    this.isCalm = this.#killChance === 0;
    this.#startAll();
    for (let count = random.within(1, FAULTS_AT_ONCE_MAX); count > 0; count--) {
      this.#takeSnapshots();
      this.#inject(random.weighted(FAULT_WEIGHTS));
      this.#runUntil(random.exponential(random.pick([500, 3000, 12_000])), () => false);
    }
    this.#killChance = 0;
    this.#inject("repair");
    this.#expectRecovery();
  }

  afterAction(machine: Machine, { kind }: Decision): void {
    if (kind === "add_learner" && machine.disk.seat!.group.voters.length === 1) {
      this.#founder = { machine, disk: copyOf(machine.disk) };
    }
    if (kind === "none" || kind === "wait" || !this.#world.random.chance(this.#killChance)) return;
    this.#fault("kill after an action", machine.name);
    machine.start();
  }

  #fault(name: string, text = ""): void {
    this.lastFaultMs = this.#world.nowMs;
    this.#world.count(name);
    this.#world.tell(`FAULT ${name} ${text}`);
  }

  #inject(fault: keyof typeof FAULT_WEIGHTS): void {
    const world = this.#world, { random, machines } = world;
    const machine = random.pick(world.listed(world.replicas));
    if (fault === "resize") {
      return this.#resize(world.size === 3 ? random.pick(world.sizes.filter((size) => size !== 3)) : 3);
    }
    this.#fault(fault, fault === "repair" || fault === "wipeAll" ? "" : machine.name);
    if (fault !== "repair") this.isCalm = false;
    switch (fault) {
      case "wipe":
        this.#oldDisks.set(machine, machine.disk);
        machine.disk = machine.newDisk(false);
        return random.chance(0.5) ? this.#move(machine) : machine.start();
      case "kill":
        machine.process = undefined;
        return;
      case "move":
        return this.#move(machine);
      case "partition":
        for (const other of machines) other.side = other === machine ? 1 : random.below(2);
        return world.tell(`sides ${machines.map(({ side }) => side)}`);
      case "dns":
        for (const asker of machines.filter((other) => other === machine || random.chance(0.5))) {
          const share = random.pick([0.3, 0.7, 1]);
          const records = new Map(
            [...world.records()].filter(([index]) => index === asker.index || random.chance(share)),
          );
          world.wrongDns.set(asker, records);
          world.tell(`${asker.name} resolves only ${[...records.keys()]}, to their addresses of now`);
        }
        return;
      case "oldDisk":
        return this.#revive(machine);
      case "revert":
        return this.#revert(machine, this.#snapshots.get(machine));
      case "revertFounder":
        return this.#founder && this.#revert(this.#founder.machine, [this.#founder.disk]);
      case "clone":
        return this.#mount(machine, random.pick(machines.filter((other) => other !== machine)).disk);
      case "recover":
        return this.#recover(machine);
      case "repair":
        world.wrongDns.clear();
        for (const other of machines) other.side = 0;
        return this.#startAll();
      case "wipeAll":
        return this.#wipeAll();
    }
  }

  #startAll(): void {
    for (const machine of this.#world.listed(this.#world.replicas)) if (machine.process === undefined) machine.start();
  }

  #move(machine: Machine): void {
    const { random, machines } = this.#world;
    const addresses = Array.from({ length: ADDRESS_COUNT }, (_, address) => address);
    machine.address = random.pick(addresses.filter((address) => machines.every((other) => other.address !== address)));
    machine.start();
  }

  #revive(machine: Machine): void {
    const disk = this.#oldDisks.get(machine);
    this.#oldDisks.delete(machine);
    this.#mount(machine, disk);
  }

  #takeSnapshots(): void {
    for (const machine of this.#world.machines.filter(({ disk }) => disk.seat && this.#world.random.chance(0.2))) {
      this.#snapshots.set(machine, [...this.#snapshots.get(machine) ?? [], copyOf(machine.disk)]);
    }
  }

  /** The machine may boot before its network works, and then cannot ask its peers. */
  #revert(machine: Machine, snapshots: readonly Disk[] | undefined): void {
    const { random } = this.#world;
    if (snapshots === undefined) return;
    if (random.chance(0.4)) machine.side = 2;
    this.#mount(machine, random.pick(snapshots));
  }

  #mount(machine: Machine, disk: Disk | undefined): void {
    if (disk?.seat === undefined) return;
    machine.disk = { ...copyOf(disk), mountedMs: this.#world.nowMs };
    machine.start();
  }

  /** The other volumes may have failed to mount, and may return. */
  #recover(survivor: Machine): void {
    const world = this.#world, { name, peerUrl, disk: { seat } } = survivor;
    if (!seat?.logSize) return;
    for (const machine of world.machines) {
      machine.process = undefined;
      if (machine === survivor || world.random.chance(0.5)) continue;
      this.#oldDisks.set(machine, machine.disk);
      machine.disk = machine.newDisk(false);
    }
    const [clusterId, id] = [world.newId(), world.newId()];
    const member = { id, name, peerUrls: [peerUrl], isLearner: false };
    world.groups.set(clusterId, seat.group.restored(seat.logSize, clusterId, member, world.nowMs));
    const group = world.groups.get(clusterId)!;
    survivor.disk = { id, wasMember: false, mountedMs: world.nowMs, seat: { group, memberId: id, logSize: 1 } };
    this.#startAll();
  }

  #wipeAll(): void {
    for (const machine of this.#world.machines) {
      machine.disk = machine.newDisk(false);
      machine.process = undefined;
    }
    this.#oldDisks.clear();
    this.#snapshots.clear();
    this.#founder = undefined;
    this.#startAll();
  }

  /** A StatefulSet deletes pods at once. Only 3 to 1 is staged: the pods stay until the cluster has removed them. */
  #resize(size: number): void {
    const world = this.#world;
    this.#fault("resize", `to ${size}`);
    this.sizesLately.push(size);
    world.size = size;
    if (size > 1) this.#scale(size);
  }

  #scale(replicas: number): void {
    const world = this.#world, before = world.replicas;
    world.replicas = replicas;
    for (const machine of world.machines.slice(before, replicas)) this.#move(machine);
    for (const machine of world.machines.slice(replicas, before)) {
      machine.process = undefined;
      if (world.random.chance(0.5)) machine.disk = machine.newDisk(false);
    }
  }

  #runUntil(ms: number, isDone: () => boolean): boolean {
    const world = this.#world;
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; world.tick()) if (isDone()) return true;
    return false;
  }

  #expectRecovery(): void {
    const world = this.#world;
    if (
      this.#runUntil(RECOVERY_MS_MAX, () => this.#isSettled() || this.#obstacle() !== undefined) && this.#isSettled()
    ) {
      world.count("recovered");
      return this.#scale(world.size);
    }
    const obstacle = this.#obstacle();
    if (obstacle === undefined) throw new Violation("liveness", `not recovered after ${RECOVERY_MS_MAX} ms`);
    this.#runUntil(REFUSAL_MS, () => false);
    world.checkers.reunited(world.listed(world.size));
    if (this.#obstacle() === undefined) return this.#expectRecovery();
    if (!world.machines.some(({ process, latest }) => process !== undefined && isRefusal(latest))) {
      throw new Violation("liveness", `${obstacle}, and no member says so`);
    }
    // The operator gives up the cluster, and a backup that is not restored automatically.
    world.count("refused");
    this.#fault("new start", obstacle);
    if (world.setup.backup === "keep") world.timelines.clear();
    this.#scale(world.size);
    this.#wipeAll();
    this.#expectRecovery();
  }

  /** Why only a person can help, by the true state of the disks. */
  #obstacle(): string | undefined {
    const world = this.#world, machines = world.listed(world.replicas);
    const groups = [...new Set(machines.flatMap(({ disk }) => disk.seat?.group ?? []))];
    const ids = machines.flatMap(({ disk }) => disk.seat?.memberId ?? []);
    if (new Set(ids).size < ids.length || machines.some(({ process }) => process?.finalHold)) {
      return "copies of one disk";
    }
    const heir = groups.find((group) => machines.every(({ disk: { seat } }) => !seat || this.#canJoin(seat, group)));
    if (groups.length > 1) return heir !== undefined && this.#canCommit(heir) ? undefined : "disks of two histories";
    if (heir && !world.consensus.leaderOf(heir) && machines.some(({ disk }) => disk.seat?.supersededBy)) {
      return "a history that has been replaced";
    }
    if (groups.length === 1) return this.#canCommit(groups[0]) ? undefined : "the quorum is lost";
    if (world.hasBackup && world.setup.backup === "keep") return "all disks are empty, and there is a backup";
    if (!world.hasBackup && machines.some(({ disk }) => disk.wasMember)) return "only data that was set aside is left";
    return world.replicas > world.size && world.setup.peers === "one name"
      ? "more empty disks than the size"
      : undefined;
  }

  /** It belongs to the group, or to its parent, which does not serve and has given it all of this disk's writes. */
  #canJoin({ group, logSize }: Seat, heir: Group): boolean {
    if (group === heir) return true;
    const [fork] = heir.history.ancestors;
    return heir.parent === group && heir.id !== group.id && !this.#world.consensus.leaderOf(group) &&
      (logSize === 0 ||
        (group.lastWrite(logSize) <= fork.index &&
          group.log[logSize - 1].members.filter(({ isLearner }) => !isLearner).length > 1));
  }

  #canCommit(group: Group): boolean {
    const machines = this.#world.listed(this.#world.replicas);
    const founders = machines.flatMap(({ disk: { plan } }) => plan?.token === group.id ? plan.founders : []);
    const holders = machines.filter(({ disk: { id, seat }, name }) =>
      seat === undefined
        ? founders.some(({ disk }) => disk === id) && group.member(`${group.id}-${name}`) !== undefined
        : seat.group === group && group.member(seat.memberId)?.isLearner === false
    );
    return isQuorum(holders.length, group.voters.length) &&
      holders.some(({ disk }) => (disk.seat?.logSize ?? 1) === group.log.length);
  }

  /** The first `size` machines are the voters, at their addresses, and one with the highest priority leads. */
  #isSettled(): boolean {
    const world = this.#world, machines = world.listed(world.size);
    const group = machines[0].disk.seat?.group;
    if (group === undefined || group.current.members.length !== world.size) return false;
    return machines.every((machine) => {
      const member = machine.disk.seat?.group === group ? group.member(idOf(machine)) : undefined;
      return member?.isLearner === false && member.peerUrls.includes(machine.peerUrl) && machine.process!.hasCaughtUp &&
        machine.process!.size === world.size;
    }) && world.consensus.leaderOf(group)?.priority === Math.max(...machines.map(({ priority }) => priority));
  }
}

function copyOf(disk: Disk): Disk {
  return { ...disk, ...disk.seat && { seat: { ...disk.seat } } };
}

function isRefusal(decision: Decision | undefined): boolean {
  return decision?.kind === "wait" || decision?.kind === "hold" ||
    (decision?.kind === "apply" && decision.reason.includes("keelson recover"));
}

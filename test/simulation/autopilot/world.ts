/** Five machines, their DNS and their backup, from one seed. */

import type { ArchivedHistory, Plan } from "../../../src/cluster/autopilot/mod.ts";
import { Random } from "../world/random.ts";
import { Checkers } from "./checkers.ts";
import { Consensus } from "./consensus.ts";
import { Group } from "./group.ts";
import { Machine } from "./machine.ts";
import { Operator } from "./operator.ts";

export const TICK_MS = 100;
const MACHINE_COUNT = 5;

export interface Setup {
  /** `--cluster-peers` lists the machines, or is one name for all. */
  readonly peers: "list" | "one name";
  /** What a peer URL holds. An address changes with a restart. */
  readonly advertises: "name" | "address";
  /** `--backup-to`, without and with `--restore-if-empty`. */
  readonly backup: "none" | "keep" | "restore";
}

interface Target {
  readonly address: string;
  /** The machine that is there when the request arrives. */
  machine(): Machine | undefined;
}

export class World {
  readonly random: Random;
  readonly setup: Setup;
  readonly machines: readonly Machine[];
  readonly sizes: readonly number[];
  readonly groups = new Map<string, Group>();
  readonly consensus = new Consensus(this);
  readonly checkers = new Checkers(this);
  readonly operator = new Operator(this);
  readonly story: string[] = [];
  readonly counts = new Map<string, number>();
  /** The resolvers that give a stale or partial response: the address of each machine in it, by index. */
  readonly wrongDns = new Map<Machine, ReadonlyMap<number, number>>();
  nowMs = TICK_MS;
  size: number;
  /** Machines with a lower index are meant to run. It differs from the size during a staged shrink. */
  replicas: number;
  /** The timelines of the backup, in the order in which they began. */
  readonly timelines = new Map<Group, Omit<ArchivedHistory, "ageMs">>();
  #idCount = 0;

  constructor(seed: number) {
    const random = this.random = new Random(seed).branch("autopilot");
    const peers = random.pick(["list", "one name", "one name"] as const);
    this.setup = {
      peers,
      advertises: peers === "list" ? "name" : random.pick(["name", "address"] as const),
      backup: random.pick(["none", "keep", "restore"] as const),
    };
    // A list of one host would be one name for all.
    this.sizes = peers === "list" ? [3, 5] : [1, 3, 5];
    this.size = this.replicas = random.pick(this.sizes);
    this.machines = Array.from({ length: MACHINE_COUNT }, (_, index) => new Machine(this, index, random.below(3)));
    this.tell(`${JSON.stringify(this.setup)}, size ${this.size}`);
  }

  get hasBackup(): boolean {
    return this.timelines.size > 0;
  }

  archived(): ArchivedHistory[] {
    return Array.from(this.timelines.values(), (timeline) => ({ ...timeline, ageMs: this.nowMs - timeline.beganMs }));
  }

  backUp(group: Group): void {
    const { beganMs = this.nowMs } = this.timelines.get(group) ?? {};
    this.timelines.set(group, { history: group.history, lastIndex: group.log.length, beganMs, endMs: this.nowMs });
  }

  /** A branch has the cluster ID of the group that it has left. */
  groupListing(clusterId: string, memberId: string): Group {
    return this.machines.flatMap(({ disk }) => disk.seat?.group ?? [])
      .find((group) => group.id === clusterId && group.member(memberId)) ?? this.groups.get(clusterId)!;
  }

  tick(): void {
    this.nowMs += TICK_MS;
    this.consensus.tick();
    const first = this.random.below(MACHINE_COUNT);
    for (let i = 0; i < MACHINE_COUNT; i++) this.machines[(first + i) % MACHINE_COUNT].process?.steps.next();
  }

  newId(): string {
    return (++this.#idCount).toString(16);
  }

  tell(text: string): void {
    this.story.push(`${(this.nowMs / 1000).toFixed(1).padStart(7)}  ${text}`);
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  groupOf({ token, founders, restores }: Plan): Group {
    const members = founders.slice(0, restores ? 1 : undefined)
      .map(({ name, peerUrl }) => ({ id: `${token}-${name}`, name, peerUrls: [peerUrl], isLearner: false }));
    if (!this.groups.has(token)) {
      const [source, { lastIndex = 0 } = {}] = [...this.timelines].sort((a, b) => b[1].endMs - a[1].endMs)[0] ?? [];
      const restored = restores ? source?.restored(lastIndex, token, members[0], this.nowMs) : undefined;
      this.groups.set(token, restored ?? Group.found(token, members));
    }
    return this.groups.get(token)!;
  }

  listed(count: number): Machine[] {
    return this.machines.slice(0, count);
  }

  /** The correct DNS response: the machines that exist, whether they run or not. */
  records(): Map<number, number> {
    return new Map(this.listed(this.replicas).map(({ index, address }) => [index, address]));
  }

  /** Where `--cluster-peers` leads this machine now. */
  resolve(asker: Machine): Target[] {
    const records = this.wrongDns.get(asker) ?? this.records();
    const at = (address: number | undefined) => this.machines.find((machine) => machine.address === address);
    if (this.setup.peers === "one name") {
      return Array.from(records.values(), (address) => ({ address: `10.0.0.${address}`, machine: () => at(address) }));
    }
    // A certificate for another name is refused.
    return this.listed(asker.process!.size).map((machine) => ({
      address: machine.name,
      machine: () => machine === asker || at(records.get(machine.index)) === machine ? machine : undefined,
    }));
  }

  isResolved(asker: Machine, other: Machine): boolean {
    return this.resolve(asker).some(({ machine }) => machine() === other);
  }

  at(peerUrl: string): () => Machine | undefined {
    return () => this.machines.find((machine) => machine.peerUrl === peerUrl);
  }
}

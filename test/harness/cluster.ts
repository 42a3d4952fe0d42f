/** Real members on simulated disks, one clock and a network in memory that can be cut. */
import { create, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../src/base/bytes.ts";
import { LeaseGrantRequestSchema } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { ANONYMOUS, Member, type MemberOptions } from "../../src/member/mod.ts";
import type {
  PeerRequest,
  PeerResponse,
  SnapshotView,
  Transport,
  TransportHandler,
} from "../../src/cluster/peer/mod.ts";
import type { Message } from "../../src/cluster/raft/mod.ts";
import { RaftOperation } from "../../src/transport/wire/mod.ts";
import { MEMBER_DEFAULTS, seededEntropy } from "./member.ts";
import { SimulatedClock } from "./simulated_clock.ts";
import { SimulatedDisk, type SimulatedDiskOptions } from "./simulated_disk.ts";

/** The one-way latency between two members. */
const DELAY_MS = 1;
const PIECE_SIZE = 4096;

interface Endpoint {
  readonly senders: Set<bigint>;
  readonly handler: TransportHandler;
}

/** Carries messages between the members that are attached; each direction of each pair can be cut. */
export class MemoryNetwork {
  readonly clock: SimulatedClock;
  readonly endpoints = new Map<bigint, Endpoint>();
  readonly #cuts = new Set<string>();
  /** A message is dropped if this returns false. By default, none is. */
  filter: (message: Message) => boolean = () => true;
  /** The members that their peers take for etcd. */
  readonly withoutFences = new Set<bigint>();
  /** The members whose release is unknown to their peers, as if the peers had not reached them since starting. */
  readonly ofUnknownRelease = new Set<bigint>();
  /** The members whose own streams to their peers are not connected. Their messages still travel, as by POST. */
  readonly withoutStreams = new Set<bigint>();
  snapshotCount = 0;

  constructor(clock: SimulatedClock) {
    this.clock = clock;
  }

  cut(from: bigint, to: bigint): void {
    this.#cuts.add(`${from}>${to}`);
  }

  /** Cuts the links between this member and `others`, in both directions. */
  isolate(id: bigint, others: Iterable<bigint>): void {
    for (const other of others) {
      this.cut(id, other);
      this.cut(other, id);
    }
  }

  heal(): void {
    this.#cuts.clear();
  }

  isOpen(from: bigint, to: bigint): boolean {
    return this.endpoints.has(from) && this.endpoints.has(to) && !this.#cuts.has(`${from}>${to}`);
  }
}

class MemoryTransport implements Transport {
  readonly #network: MemoryNetwork;
  readonly #peers = new Set<bigint>();
  #id = 0n;
  #endpoint: Endpoint | undefined;

  constructor(network: MemoryNetwork) {
    this.#network = network;
  }

  start(id: bigint, _clusterId: bigint, handler: TransportHandler): void {
    this.#id = id;
    this.#endpoint = { handler, senders: new Set() };
    this.#network.endpoints.set(id, this.#endpoint);
  }

  stop(): Promise<void> {
    if (this.#isAttached) this.#network.endpoints.delete(this.#id);
    return Promise.resolve();
  }

  /** False once the process has ended, or a new process of the same member has replaced it. */
  get #isAttached(): boolean {
    return this.#endpoint !== undefined && this.#network.endpoints.get(this.#id) === this.#endpoint;
  }

  addPeer(id: bigint): void {
    this.#peers.add(id);
  }

  updatePeer(): void {}

  removePeer(id: bigint): void {
    this.#peers.delete(id);
    this.#endpoint?.senders.delete(id);
  }

  send(messages: readonly Message[]): void {
    const network = this.#network;
    const from = this.#endpoint;
    if (from === undefined || !this.#isAttached) return;
    for (const message of messages) {
      // As on the peer port, an unknown member can be sent messages once it has sent one. It is never sent a request.
      if (!this.#peers.has(message.to) && !from.senders.has(message.to)) continue;
      if (!network.filter(message)) continue;
      network.clock.after(DELAY_MS, () => {
        const to = network.endpoints.get(message.to);
        if (to === undefined || !network.isOpen(this.#id, message.to)) {
          return from.handler.reportUnreachable(message.to);
        }
        if (to.handler.isRemoved(this.#id)) return from.handler.reportRemoved();
        to.senders.add(this.#id);
        to.handler.receive(message);
      });
    }
  }

  async sendSnapshot(message: Message, view: SnapshotView): Promise<boolean> {
    const network = this.#network;
    const to = network.endpoints.get(message.to);
    if (to === undefined || !network.isOpen(this.#id, message.to)) return false;
    network.snapshotCount++;
    try {
      await to.handler.receiveSnapshot(message, this.#pieces(message.to, view));
      return true;
    } catch {
      return false;
    }
  }

  ask(to: bigint, question: PeerRequest, timeoutMs: number): Promise<PeerResponse | undefined> {
    const { endpoints, clock } = this.#network;
    if (!this.#peers.has(to) || !this.#network.isOpen(this.#id, to)) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      // A process that has ended never responds, so the request needs a timeout.
      const timer = clock.after(timeoutMs, () => resolve(undefined));
      void endpoints.get(to)!.handler.respond(question).then((answer) => {
        timer.cancel();
        resolve(answer);
      });
    });
  }

  activeSinceMs(id: bigint): number | undefined {
    if (this.#network.withoutStreams.has(this.#id)) return undefined;
    return this.#peers.has(id) && this.#network.isOpen(this.#id, id) ? 0 : undefined;
  }

  versionOf(id: bigint): string | undefined {
    return this.activeSinceMs(id) === undefined ? undefined : "3.7.5";
  }

  supportsFencesAndLogouts(id: bigint): boolean | undefined {
    if (!this.#peers.has(id) || this.#network.ofUnknownRelease.has(id)) return undefined;
    return !this.#network.withoutFences.has(id);
  }

  enforcesRevocations(id: bigint): boolean | undefined {
    return this.supportsFencesAndLogouts(id);
  }

  async *#pieces(to: bigint, view: SnapshotView): AsyncGenerator<Uint8Array> {
    for (let position = 0; position < view.size; position += PIECE_SIZE) {
      if (!this.#network.isOpen(this.#id, to)) throw new Error("the connection was lost");
      const piece = new Uint8Array(Math.min(PIECE_SIZE, view.size - position));
      yield piece.subarray(0, await view.read(piece, position));
    }
  }
}

/** One machine of a cluster: its disk outlives the member's process. */
export class ClusterMember {
  readonly name: string;
  disk: SimulatedDisk;
  /** Undefined while the process is not running. */
  member: Member | undefined;
  /** The fatal errors that the member has reported. */
  readonly fatal: Error[] = [];

  constructor(name: string, disk: SimulatedDisk) {
    this.name = name;
    this.disk = disk;
  }

  get running(): Member {
    if (this.member === undefined) throw new Error(`${this.name} does not run`);
    return this.member;
  }
}

export class SimulatedCluster {
  readonly clock = new SimulatedClock();
  readonly network = new MemoryNetwork(this.clock);
  readonly machines: ClusterMember[] = [];
  readonly #options: Partial<MemberOptions>;
  readonly #initial: { readonly name: string; readonly peerUrls: readonly string[] }[] = [];
  readonly #seed: number;

  private constructor(seed: number, options: Partial<MemberOptions>) {
    this.#seed = seed;
    this.#options = options;
  }

  /** Starts `count` members as a new cluster, and waits until all are ready. */
  static async start(count: number, options: Partial<MemberOptions> = {}, seed = 1): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(seed, options);
    for (let i = 1; i <= count; i++) cluster.#initial.push({ name: `m${i}`, peerUrls: [peerUrl(`m${i}`)] });
    for (const { name } of cluster.#initial) cluster.#place(name);
    await cluster.clock.run(Promise.all(cluster.machines.map((machine) => cluster.begin(machine))));
    await cluster.ready();
    return cluster;
  }

  /** Starts a member on the machine's disk. The caller must advance the clock meanwhile. */
  async begin(machine: ClusterMember, options: Partial<MemberOptions> = {}): Promise<void> {
    machine.member = await Member.start({
      ...MEMBER_DEFAULTS,
      disk: machine.disk,
      clock: this.clock,
      entropy: seededEntropy(this.#seed * 100 + this.machines.indexOf(machine)),
      name: machine.name,
      peerUrls: [peerUrl(machine.name)],
      clientUrls: [`http://${machine.name}:2379`],
      clusterToken: "test",
      transport: new MemoryTransport(this.network),
      origin: () => Promise.resolve({ initial: this.#initial }),
      warningApplyMs: () => 0,
      onFatal: (reason) => machine.fatal.push(reason),
      ...this.#options,
      ...options,
    });
  }

  /** Gives the machine an empty disk. Its member must have ended. */
  wipe(machine: ClusterMember): void {
    machine.disk = new SimulatedDisk({ seed: this.#seed + 1000 });
  }

  /** Restarts a machine whose member has ended. */
  async restart(machine: ClusterMember): Promise<void> {
    await this.clock.run(this.begin(machine));
  }

  /**
   * Adds a member by a request to `through`, and starts it on a new machine. It does not wait until the member is
   * ready.
   */
  async add(
    name: string,
    isLearner: boolean,
    through: ClusterMember,
    disk?: SimulatedDiskOptions,
  ): Promise<ClusterMember> {
    let memberId = 0n;
    const error = await this.clockUntilSettled<string | undefined>((settle) => {
      memberId = through.running.addMember([peerUrl(name)], isLearner, (_, reason) => settle(reason));
    });
    if (error !== undefined) throw new Error(error);
    const machine = this.#place(name, disk);
    await this.join(machine, memberId, through);
    return machine;
  }

  /** Starts a member that was added and has no WAL yet. It gets the membership from `through`. */
  async join(machine: ClusterMember, memberId: bigint, through: ClusterMember): Promise<void> {
    const { clusterId, membership } = through.running;
    const existing = { clusterId, memberId, members: membership.list() };
    await this.clock.run(this.begin(machine, { origin: () => Promise.resolve({ existing }) }));
  }

  /** Simulates a power loss, so unsynced writes may be lost. `options` configure the disk after the restart. */
  crash(machine: ClusterMember, options: SimulatedDiskOptions = { seed: 1 }): void {
    const { member } = machine;
    machine.disk = machine.disk.crash(options);
    if (member === undefined) return;
    this.network.endpoints.delete(member.id);
    machine.member = undefined;
    // The stop only cancels the member's timers. Its disk is dead, so it can store nothing more.
    member.stop().catch(() => {});
  }

  async stop(machine: ClusterMember, transfersLeadership = false): Promise<void> {
    if (transfersLeadership) await this.wait(machine.running.handOver());
    await this.wait(machine.running.stop());
    machine.member = undefined;
    machine.disk = machine.disk.kill({ seed: 1 });
  }

  async stopAll(): Promise<void> {
    for (const machine of this.machines) if (machine.member !== undefined) await this.stop(machine);
  }

  async ready(): Promise<void> {
    await this.wait(Promise.all(this.machines.map(({ member }) => member?.whenReady)));
  }

  /** Advances the clock until the members have been connected for long enough to allow a membership change. */
  async healthy(): Promise<void> {
    await this.clock.advance(6000);
  }

  /** Sends a request to the machine's peer port. */
  ask(machine: ClusterMember, question: Partial<PeerRequest> & Pick<PeerRequest, "path">): Promise<PeerResponse> {
    const { handler } = this.network.endpoints.get(machine.running.id)!;
    return this.wait(handler.respond({ method: "GET", contentType: "", body: EMPTY_BYTES, ...question }));
  }

  /** Advances the clock until the promise has settled. */
  async wait<T>(promise: Promise<T>, forMs = 60_000): Promise<T> {
    let isSettled = false;
    const mark = (): void => void (isSettled = true);
    promise.then(mark, mark);
    await this.until(() => isSettled, forMs);
    return await promise;
  }

  /** Like `wait`, for an operation that reports its result to a callback. */
  clockUntilSettled<T>(start: (settle: (value: T) => void) => void): Promise<T> {
    return this.wait(new Promise<T>((resolve) => start(resolve)));
  }

  /** Advances the clock until `isSo` returns true, and throws after `forMs`. */
  async until(isSo: () => boolean, forMs = 60_000): Promise<void> {
    for (const endMs = this.clock.nowMs + forMs; !isSo();) {
      if (this.clock.nowMs >= endMs) throw new Error(`it has not come to that in ${forMs} ms`);
      await this.clock.advance(5);
    }
  }

  /** The machine whose member considers itself the leader. If several do, it is the one with the highest term. */
  leader(): ClusterMember | undefined {
    const leaders = this.machines.filter(({ member }) => member?.isLeader);
    return leaders.sort((a, b) => b.running.raftTerm - a.running.raftTerm)[0];
  }

  async untilLeader(isSo: (machine: ClusterMember) => boolean = () => true): Promise<ClusterMember> {
    await this.until(() => this.leader() !== undefined && isSo(this.leader()!));
    return this.leader()!;
  }

  others(machine: ClusterMember): ClusterMember[] {
    return this.machines.filter((other) => other !== machine);
  }

  /** The remaining TTL of a lease in seconds, as this machine reports it. Undefined if the lease does not exist. */
  remainingTtl({ running }: ClusterMember, id: bigint): Promise<number | undefined> {
    return this.clockUntilSettled((settle) => running.facade.leases.findStatus(id, (status) => settle(status?.ttl)));
  }

  /** Grants a lease through a machine. */
  async grant({ running }: ClusterMember, id: bigint, ttl: number): Promise<void> {
    const request = create(LeaseGrantRequestSchema, { ID: id, TTL: BigInt(ttl) });
    const body = toBinary(LeaseGrantRequestSchema, request);
    const error = await this.clockUntilSettled<string | undefined>((settle) =>
      running.facade.propose(
        ANONYMOUS,
        RaftOperation.LEASE_GRANT,
        body,
        (outcome, reason) => settle(reason ?? outcome?.error),
      )
    );
    if (error !== undefined) throw new Error(error);
  }

  /** Cuts a machine off from all others. */
  isolate(machine: ClusterMember): void {
    this.network.isolate(machine.running.id, this.network.endpoints.keys());
  }

  #place(name: string, disk: SimulatedDiskOptions = { seed: this.#seed + this.machines.length }): ClusterMember {
    const machine = new ClusterMember(name, new SimulatedDisk(disk));
    this.machines.push(machine);
    return machine;
  }
}

export function peerUrl(name: string): string {
  return `http://${name}:2380`;
}

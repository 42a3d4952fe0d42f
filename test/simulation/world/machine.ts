/** A machine: its disk, its clocks, and the member's process that runs on it, one after the other. */

import { plainPasswords } from "../../harness/passwords.ts";
import { Budget, type BudgetShare } from "../../../src/transport/admission/budget.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import { DiskError } from "../../../src/io/disk.ts";
import type { ByteStream } from "../../../src/io/net.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";
import { systemCrypto } from "../../../src/io/system/mod.ts";
import { ETCD_VERSION } from "../../../src/base/version.ts";
import {
  beginNewCluster,
  type ClusterOrigin,
  type InitialMember,
  joinExistingCluster,
  JoiningError,
  Member,
  type MemberOptions,
  MemberRemovedError,
} from "../../../src/member/mod.ts";
import { PeerTransport, urlAsker } from "../../../src/cluster/peer/mod.ts";
import { type Fault, type Operation, SimulatedDisk, type SimulatedDiskOptions } from "../../harness/simulated_disk.ts";
import type { SimulatedHost } from "../../harness/simulated_network.ts";
import { simulatedZstd } from "../../harness/simulated_zstd.ts";
import { MachineTime, ProcessTime } from "./clock.ts";
import { MemberObserver } from "./observer.ts";
import { type SimulatedFront, startFront } from "./front.ts";
import type { Program } from "./older_program.ts";
import type { Random } from "./random.ts";
import { type SimulatedStages, startStages } from "./stages.ts";
import type { World } from "./world.ts";
import { servicesOf } from "../../harness/services.ts";

/** Small, so that a minute of few clients fills segments, makes checkpoints, and leaves followers too far behind. */
const WAL_SEGMENT_SIZE = 16 * 1024;
export const SNAPSHOT_COUNT = 40;
const CHECKPOINT_LOG_SIZE = 2048;
/** Half as many heartbeats as etcd's default has, in about the same time until an election. */
export const TICK_MS = 200;
export const ELECTION_TICKS = 6;
/** Several passes in the life of a process. */
const SCRUB = { intervalMs: 2000, bytesPerSecond: 1 << 20 };
/** So small that compactions empty some, and move what is left in others. */
const SLAB_SIZE = 16 * 1024;
const REQUEST_SIZE_MAX = 64 * 1024;
const MEMORY_BUDGET = 16 << 20;
const LEARNERS_MAX = 2;
/** Where members listen for one another. */
export const PEER_PORTS = [2380, 2381];
const PROGRAM_WEIGHTS: Readonly<Record<Program, number>> = { "this release": 4, "etcd": 3 };
const TOKEN = "simulated";
/** A member that only the other cluster has. */
const ELSEWHERE: InitialMember = { name: "elsewhere", peerUrls: ["http://elsewhere:2380"] };

/** What the disk does for the time being. */
export interface DiskState {
  /** Milliseconds that a sync takes, at most; everything else takes a tenth. */
  syncMs: number;
  /** Nothing is done to the stalled files before then. */
  stalledUntilMs: number;
  stalledFiles: keyof typeof STALLED_PATHS;
}

/** A part of the paths that stall. A WAL on a disk of its own stalls alone, and a large rewrite may just take long. */
const STALLED_PATHS = { "all files": "", "WAL": "/wal", "new database": "/tmp-db" } as const;

const GOOD_DISK: DiskState = { syncMs: 2, stalledUntilMs: 0, stalledFiles: "all files" };

/** What somebody has mounted by mistake, where the member's data should be. */
export type WrongVolume = "empty volume" | "volume of another cluster";

/** An entry with so much work. */
export interface LargeEntry {
  readonly ms: number;
  /** Called when it is begun. */
  readonly onBegin: () => void;
}

/** A member's process, from its start to its end. */
export class Process {
  readonly machine: Machine;
  readonly time: ProcessTime;
  readonly host: SimulatedHost;
  readonly observer: MemberObserver;
  /** What it runs on instead of the member's data. */
  readonly wrongVolume: WrongVolume | undefined;
  /** Its way to the others. */
  transport: PeerTransport | undefined;
  /** Once it is started. */
  member: Member | undefined;
  methods: ReadonlyMap<string, Method> = new Map();
  front: SimulatedFront | undefined;
  stages: SimulatedStages | undefined;
  readonly #share = new Budget(MEMORY_BUDGET).share("clients");
  endedMs = Infinity;
  /** Its member has published itself. A real server accepts clients only from then on. */
  isPublished = false;
  /** It was told to stop. */
  isStopping = false;
  program: Program = "this release";
  /** While this is set, the proposals that other members stream to it arrive only at that time. */
  proposalsArriveMs: number | undefined;
  /** The disk operations that were made to fail. The member may end itself with one of these errors. */
  readonly diskErrors: Pick<DiskError, "code" | "path">[] = [];
  /** While this is set, every read of its WAL for a follower fails. */
  cannotReadWal = false;
  /** What the next entry that is applied in steps has besides. */
  largeEntry: LargeEntry | undefined;
  /** The members to which its messages of Raft are lost. */
  unheardBy: readonly (bigint | undefined)[] | undefined;

  constructor(machine: Machine, time: ProcessTime, host: SimulatedHost, observer: MemberObserver) {
    this.machine = machine;
    this.time = time;
    this.host = host;
    this.observer = observer;
    this.wrongVolume = machine.wrongVolume;
  }

  /** What is held for a client. Without a front, all share a connection. */
  get budget(): BudgetShare {
    return this.front?.share() ?? this.#share;
  }

  /** It has started, and nobody has ended it. */
  get isRunning(): boolean {
    return this.member !== undefined && !this.isStopping && !this.time.isEnded && this.wrongVolume === undefined;
  }

  /** Clients may ask it. */
  get isReady(): boolean {
    return this.isRunning && !this.machine.isSpoiled;
  }
}

export class Machine {
  readonly name: string;
  readonly clientUrl: string;
  readonly time: MachineTime;
  disk: SimulatedDisk;
  readonly diskState: DiskState = { ...GOOD_DISK };
  /** The next fault of the disk, and the operations before it on paths with this suffix. */
  #armed: { fault: Fault; operationsLeft: number; suffix: string } | undefined;
  /** So many of its next processes lose power while they recover, or at one of their first appends. */
  failingStartCount = 0;
  process: Process | undefined;
  /** It was to start again while the process, told to stop, had not ended. */
  #isStartDue = false;
  /** Its member was removed from the cluster, or is about to be: it is not started any more. */
  isRetired = false;
  /** Its member's data is wrong: see spoiler.ts. */
  isSpoiled = false;
  /** Loading the next snapshot from a leader takes this much longer. */
  nextLoadMs = 0;
  /** The program of its next process, if that is not left to chance. */
  nextProgram: Program | undefined;
  /** Known once it has been a member. */
  memberId: bigint | undefined;
  readonly #world: World;
  readonly #random: Random;
  readonly #programs: Random;
  /** It comes to a cluster that is there already; otherwise it begins with it. */
  readonly #isJoining: boolean;
  /** The member's own disk, while something else is in its place. */
  #rightDisk: SimulatedDisk | undefined;
  #wrongVolume: WrongVolume | undefined;
  /** The members that a start on it is told of. */
  #wrongMembers: readonly InitialMember[] = [];

  constructor(world: World, name: string, isJoining: boolean, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#programs = random.branch("programs");
    this.#isJoining = isJoining;
    this.name = name;
    this.clientUrl = `http://${name}:2379`;
    this.time = new MachineTime(world.scheduler, random.between(0.96, 1.04), random.below(1_000_000));
    if (world.setup.hasEqualClocks) this.time.wallOffsetMs = -this.time.monotonicMs();
    this.disk = new SimulatedDisk(this.#diskOptions());
  }

  get isUp(): boolean {
    return this.process !== undefined;
  }

  get wrongVolume(): WrongVolume | undefined {
    return this.#wrongVolume;
  }

  /** Starts the member's process on what the disk holds. */
  start(): void {
    const world = this.#world;
    if (this.process?.isStopping === true) this.#isStartDue = true;
    if (this.process !== undefined || this.isRetired) return;
    this.#isStartDue = false;
    if (this.failingStartCount > 0) {
      this.failingStartCount--;
      const [operationsMax, suffix] = this.#random.pick([[30, ""], [10, ".wal"]] as const);
      this.armDisk("crash-before", this.#random.below(operationsMax), suffix);
    }
    const readingCostMs = world.setup.hasSlowProcesses && this.#random.chance(0.15) ? this.#random.between(0.2, 3) : 0;
    const time = new ProcessTime(world.scheduler, this.time, readingCostMs, () => {
      // What is no member of this cluster is not for the checkers.
      world.entered = process.wrongVolume === undefined ? process : undefined;
    });
    const process: Process = new Process(this, time, world.network.host(this.name, time), new MemberObserver(world));
    this.process = process;
    if (world.setup.hasOlderPrograms) process.program = this.nextProgram ?? this.#programs.weighted(PROGRAM_WEIGHTS);
    this.nextProgram = undefined;
    world.coverage.count("starts");
    if (process.program !== "this release") world.coverage.count("starts of older programs");
    world.story.tell(() => `${this.name} starts ${process.program}${readingCostMs > 0 ? ", slowly" : ""}`);
    if (world.setup.hasStages) process.stages = startStages(time, this.#random.branch("stages"), world.coverage);
    time.run(0, () => {
      const transport = process.transport = this.#listen(process);
      Member.start(this.#memberOptions(process, transport)).then(
        (member) => this.#onReady(process, member),
        (reason) => this.#onFatal(process, reason as Error, "could not start"),
      );
    });
  }

  /** Runs an offline tool on the disk, with the member's options. */
  runTool(tool: (options: MemberOptions) => Promise<void>): void {
    const world = this.#world;
    const time = new ProcessTime(world.scheduler, this.time, 0, () => world.entered = undefined);
    const process = this.process = new Process(
      this,
      time,
      world.network.host(this.name, time),
      new MemberObserver(world),
    );
    time.run(0, () => void tool(this.#memberOptions(process, undefined)).then(() => this.kill()));
  }

  /** The process ends, and is started again on something else than the member's data. */
  mountWrong(volume: WrongVolume): void {
    this.kill();
    this.#rightDisk ??= this.disk;
    this.#wrongVolume = volume;
    this.#wrongMembers = this.#world.initialMembers(this.name);
    this.disk = new SimulatedDisk(this.#diskOptions());
    this.start();
  }

  mountRight(): void {
    if (this.#rightDisk === undefined) return;
    this.kill();
    this.disk = this.#rightDisk;
    this.#rightDisk = undefined;
    this.#wrongVolume = undefined;
    this.start();
  }

  /** The power goes: what was not synced may be lost. */
  crash(): void {
    this.#end("the power goes", (host) => host.losePower());
    this.#replaceDisk(this.disk.crash(this.#diskOptions()));
  }

  /** The process is killed, and the machine runs on. */
  kill(): void {
    this.#end("is killed", (host) => host.end());
    this.#replaceDisk(this.disk.kill(this.#diskOptions()));
  }

  /** The process is told to stop, and ends when it has. */
  stop(): void {
    const process = this.process;
    if (process?.member === undefined) return this.kill();
    const { member } = process;
    // Nobody tells it twice.
    if (process.isStopping) return;
    process.isStopping = true;
    this.#world.story.tell(() => `${this.name} is told to stop`);
    this.#world.coverage.count("stops");
    process.time.run(0, () => {
      member.stop().then(() => {
        if (this.process !== process) return;
        this.kill();
        if (this.#isStartDue) this.#world.scheduler.after(0, () => this.start());
      }, (reason) => this.#onFatal(process, reason as Error, "could not stop"));
    });
  }

  /** The power goes, or an operation fails, after so many more disk operations. */
  armDisk(fault: Fault, operationsLeft: number, suffix = ""): void {
    this.#armed = { fault, operationsLeft, suffix };
  }

  stallDisk(stalledUntilMs: number, stalledFiles: DiskState["stalledFiles"]): void {
    this.#world.story.tell(() => `${this.name}: stall of ${stalledFiles} until ${stalledUntilMs.toFixed(0)} ms`);
    Object.assign(this.diskState, { stalledUntilMs, stalledFiles });
  }

  healDisk(): void {
    this.failingStartCount = 0;
    this.#armed = undefined;
    Object.assign(this.diskState, GOOD_DISK);
  }

  /** Hands out the services once the member can be asked. */
  #onReady(process: Process, member: Member): void {
    const world = this.#world;
    if (process.time.isEnded) return;
    process.member = member;
    if (process.wrongVolume === "empty volume") {
      world.violation(`${this.name} runs on an empty volume under its old identity`);
    }
    if (process.wrongVolume !== undefined) return;
    this.memberId = member.id;
    member.whenReady.then(() => process.isPublished = true, () => {});
    const methods = servicesOf(member, process.time, {
      requestSizeMax: REQUEST_SIZE_MAX,
      watchProgressIntervalMs: 5000,
      log: world.log(this.name),
      warningUnaryMs: () => 10_000,
    });
    if (world.setup.hasFronts) {
      const [budget, random] = [new Budget(MEMORY_BUDGET), this.#random.branch("front")];
      process.front = startFront(methods, { time: process.time, budget, random, coverage: world.coverage });
    }
    process.methods = new Map((process.front?.methods ?? methods).map((method) => [method.path, method]));
    world.story.tell(() => `${this.name} is ready as ${member.id} at revision ${member.keyspace.store.revision}`);
    if (this.isSpoiled) process.observer.isSilent = true;
    else process.observer.onReady(member);
  }

  #onFatal(process: Process, reason: Error, what: string): void {
    const world = this.#world;
    if (process.time.isEnded) return;
    world.story.tell(() => `${this.name} ${what}: ${reason.message}`);
    world.coverage.count("processes that ended themselves");
    if (!this.#isExpected(process, reason)) {
      world.violation(`${this.name} ${what}: ${reason.stack ?? reason.message}`);
    }
    if (reason instanceof MemberRemovedError) this.isRetired = true;
    this.kill();
    world.restartLater(this);
  }

  /** Whether the simulation has given the process this very reason to end. */
  #isExpected({ wrongVolume, diskErrors }: Process, reason: Error): boolean {
    const cause = diskErrorIn(reason);
    if (diskErrors.some(({ code, path }) => code === cause?.code && path === cause.path)) return true;
    if (wrongVolume === undefined && reason instanceof MemberRemovedError) return true;
    if (!(reason instanceof JoiningError)) return false;
    this.#world.coverage.count(`starts refused${wrongVolume === undefined ? "" : `: ${wrongVolume}`}`);
    if (wrongVolume !== undefined) return wrongVolume === "empty volume";
    // Who is to join may find nobody, or a membership that has changed since. Nobody forgets what it has begun.
    return this.#isJoining && !reason.message.includes("already been bootstrapped");
  }

  #end(what: string, end: (host: SimulatedHost) => void): void {
    const { process } = this;
    if (process === undefined) return;
    this.#world.story.tell(() => `${this.name}: ${what}`);
    process.time.end();
    process.endedMs = this.#world.scheduler.nowMs;
    end(process.host);
    this.process = undefined;
    this.#world.onProcessEnd(process);
  }

  #replaceDisk(disk: SimulatedDisk): void {
    this.disk = disk;
    this.#armed = undefined;
    this.diskState.stalledUntilMs = 0;
  }

  /** Every third machine stands for etcd, which does not compress snapshots. */
  get #compresses(): boolean {
    return this.name.charCodeAt(this.name.length - 1) % 3 !== 0;
  }

  /** Opens the peer ports. Who comes before the member has started is told so. */
  #listen({ host, time, stages }: Process): PeerTransport {
    const { peerTimeoutMs } = this.#world.setup;
    const network = stages?.around(host) ?? host;
    const transport = new PeerTransport({
      network,
      compression: this.#compresses ? simulatedZstd(time) : undefined,
      clock: time,
      log: this.#world.log(this.name),
      peerUrls: [peerUrlOf(this.name)],
      version: ETCD_VERSION,
      electionTimeoutMs: TICK_MS * ELECTION_TICKS,
      readTimeoutMs: peerTimeoutMs,
      writeTimeoutMs: peerTimeoutMs,
    });
    const acceptor = { onStream: (stream: ByteStream) => transport.serve(stream), onStreamClosed() {} };
    for (const port of PEER_PORTS) void network.listen({ host: this.name, port }, acceptor);
    return transport;
  }

  /** As the operator's flags have it, who asks the others first. */
  #origin({ host, time, wrongVolume }: Process): Promise<ClusterOrigin> {
    const world = this.#world;
    const parts = {
      clock: time,
      crypto: systemCrypto,
      log: world.log(this.name),
      network: host,
      ask: urlAsker({ network: host, clock: time }),
      name: this.name,
      initial: this.#initialMembers(wrongVolume),
      clusterToken: this.#token(wrongVolume),
      learnersMax: LEARNERS_MAX,
      requestTimeoutMs: 5000 + 2 * TICK_MS * ELECTION_TICKS,
    };
    const isJoining = wrongVolume === undefined ? this.#isJoining : wrongVolume === "empty volume";
    return isJoining ? joinExistingCluster(parts) : beginNewCluster(parts);
  }

  #initialMembers(wrongVolume: WrongVolume | undefined): readonly InitialMember[] {
    // Whoever begins a cluster starts with the same flags until it has begun.
    const members = wrongVolume === undefined ? this.#world.initialMembers(this.name) : this.#wrongMembers;
    // Else whoever asks this one could join the other cluster, as the members that it was told of would be there.
    return wrongVolume === "volume of another cluster" ? [...members, ELSEWHERE] : members;
  }

  #token(wrongVolume: WrongVolume | undefined): string {
    return wrongVolume === "volume of another cluster" ? "another" : TOKEN;
  }

  #memberOptions(process: Process, transport: PeerTransport | undefined): MemberOptions {
    const world = this.#world;
    const { strictReconfigCheck, leaseCheckpointIntervalMs, corruptionChecks } = world.setup;
    return {
      disk: this.disk,
      clock: process.time,
      crypto: systemCrypto,
      passwords: plainPasswords,
      certificateUser: latin1,
      entropy: this.#random.branch("entropy"),
      log: world.log(this.name),
      name: this.name,
      dataDirectory: "data",
      walDirectory: "",
      walSegmentSize: WAL_SEGMENT_SIZE,
      logStage: process.stages?.stage,
      databaseStage: process.stages?.stage,
      peerUrls: [peerUrlOf(this.name)],
      clientUrls: [this.clientUrl],
      clusterToken: this.#token(process.wrongVolume),
      transport,
      origin: () => this.#origin(process),
      tickMs: TICK_MS,
      electionTicks: ELECTION_TICKS,
      strictReconfigCheck,
      learnersMax: LEARNERS_MAX,
      leaseCheckpointIntervalMs,
      corruptionChecks,
      scrub: SCRUB,
      snapshotCatchUpEntries: world.setup.catchUpEntries,
      snapshotCount: SNAPSHOT_COUNT,
      checkpointLogSize: CHECKPOINT_LOG_SIZE,
      slabSize: SLAB_SIZE,
      valueCacheSize: world.setup.valueCacheSize,
      backlogSizeMax: world.setup.backlogSizeMax,
      walsMax: 5,
      snapshotsMax: 5,
      requestSizeMax: REQUEST_SIZE_MAX,
      warningApplyMs: () => 0,
      compactionBatchLimit: 10,
      compactionSleepMs: 0,
      onFatal: (reason) => this.#onFatal(process, reason, "gives up"),
    };
  }

  #diskOptions(): SimulatedDiskOptions {
    return {
      seed: this.#random.below(0xffffffff),
      fault: (operation) => this.#faultOf(operation),
      latency: (operation) => this.#latencyOf(operation),
      readLatency: (path) => this.#readLatencyOf(path),
      laterReadLatency: this.#world.setup.valueCacheSize === undefined ? undefined : () => this.#valueReadLatency(),
    };
  }

  #faultOf(operation: Operation): Fault | undefined {
    const armed = this.#armed;
    if (armed === undefined || !operation.path.endsWith(armed.suffix) || armed.operationsLeft-- > 0) return undefined;
    const { fault } = armed;
    this.#armed = undefined;
    this.#world.story.tell(() => `${this.name}: ${JSON.stringify(fault)} at ${operation.kind} of ${operation.path}`);
    this.#world.coverage.count(typeof fault === "string" ? `power gone at a disk operation` : "disk operations failed");
    if (typeof fault === "string") this.#world.onPowerLoss(this);
    else if ("fail" in fault) this.process?.diskErrors.push({ code: fault.fail, path: operation.path });
    return fault;
  }

  /** A running member reads its WAL for followers. Some of those reads outlast a term, and some fail. */
  #readLatencyOf(path: string): Promise<void> | undefined {
    const { process } = this;
    if (process?.member === undefined || !path.endsWith(".wal")) return undefined;
    const { hasFaultyWalReads } = this.#world.setup;
    const fails = process.cannotReadWal || (hasFaultyWalReads && this.#random.chance(0.03));
    if (fails) return Promise.reject(new DiskError("EIO", "read", path));
    const isLate = hasFaultyWalReads && this.#random.chance(0.05);
    if (isLate) this.#world.coverage.count("late reads of the WAL");
    const delayMs = this.#random.between(0.1, isLate ? 2 * ELECTION_TICKS * TICK_MS : 10);
    return new Promise((resolve) => void process.time.run(delayMs, resolve));
  }

  /** Reads of values overtake each other, and some outlast a tick, a checkpoint or a compaction. */
  #valueReadLatency(): Promise<void> {
    const isLate = this.#random.chance(0.05);
    this.#world.coverage.count(isLate ? "late reads of values" : "reads of values");
    const delayMs = this.#random.between(0.1, isLate ? 2 * TICK_MS : 10);
    return new Promise((resolve) => void this.process?.time.run(delayMs, resolve));
  }

  #latencyOf({ kind, path }: Operation): Promise<void> {
    const { process, diskState } = this;
    const worstMs = kind === "sync" || kind === "sync-directory" ? diskState.syncMs : diskState.syncMs / 10;
    const delayMs = this.#random.between(worstMs / 10, worstMs);
    const isAffected = path.includes(STALLED_PATHS[diskState.stalledFiles]);
    const stalledMs = isAffected ? Math.max(0, diskState.stalledUntilMs - this.#world.scheduler.nowMs) : 0;
    return new Promise((resolve) => void process?.time.run(stalledMs + delayMs, resolve));
  }
}

/** The disk error that `error` is, or that has caused it. */
function diskErrorIn(error: unknown): DiskError | undefined {
  if (error instanceof DiskError) return error;
  return error instanceof Error ? diskErrorIn(error.cause) : undefined;
}

export function peerUrlOf(name: string, port = PEER_PORTS[0]): string {
  return `http://${name}:${port}`;
}

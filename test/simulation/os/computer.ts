/** A computer: one volume, a memory limit, clocks, an address, and the processes that run on it. */

import { SimulatedDisk, type SimulatedDiskOptions } from "../../harness/simulated_disk.ts";
import { MachineTime } from "../world/clock.ts";
import type { Random } from "../world/random.ts";
import type { Cloud } from "./cloud.ts";
import { AMPLE_MEMORY_SIZE, type Process } from "./process.ts";

const SYNC_MS = 2;

export class Computer {
  readonly name: string;
  /** What the operating system calls it. DNS knows it only by `name`. */
  hostName: string;
  readonly cloud: Cloud;
  readonly random: Random;
  readonly time: MachineTime;
  readonly processes = new Set<Process>();
  /** Its place in the network, which gives it its address. */
  node: string;
  /** Computers on different sides cannot reach each other. See `Cloud.updateLinks`. */
  side = 0;
  /** What its resolver responds with instead of the truth, by name. */
  wrongDns: ((name: string) => readonly string[]) | undefined;
  /** The caching resolver that it asks, if any. */
  dnsCache: ((name: string) => readonly string[]) | undefined;
  /** Files outside its volume, by path: those of a ConfigMap, for example. */
  readonly configFiles = new Map<string, Uint8Array>();
  /** Bytes. The kernel kills a process that needs more. */
  memoryLimit: number = AMPLE_MEMORY_SIZE;
  /** The longest that a sync takes. */
  syncMs = SYNC_MS;
  stalledUntilMs = 0;
  /** The files that stall; undefined: all. */
  stalledPaths: RegExp | undefined;
  /** The power goes after so many more disk operations. */
  operationsLeft = Infinity;
  #volume: SimulatedDisk;
  #volumeSize = Infinity;
  #foreignSize = 0;

  constructor(cloud: Cloud, name: string) {
    this.name = this.hostName = name;
    this.cloud = cloud;
    this.random = cloud.random.branch(name);
    this.time = new MachineTime(cloud.scheduler, this.random.between(0.999, 1.001), this.random.below(1_000_000));
    this.time.wallOffsetMs = this.random.between(-200, 200) - this.time.monotonicMs();
    this.node = cloud.freeNode();
    this.#volume = this.newVolume();
    cloud.computers.push(this);
  }

  get address(): string {
    return this.cloud.network.addressOf(this.node)!;
  }

  get volume(): SimulatedDisk {
    return this.#volume;
  }

  get volumeSize(): number {
    return this.#volumeSize;
  }

  /** Bytes of the volume that other programs have taken. */
  get foreignSize(): number {
    return this.#foreignSize;
  }

  resizeVolume(size: number, foreignSize: number): void {
    this.#volumeSize = size;
    this.#foreignSize = foreignSize;
    for (const disk of [this.#volume, ...[...this.processes].map(({ disk }) => disk)]) this.#applySize(disk);
  }

  /** It has the directories /data and /tmp. */
  newVolume(): SimulatedDisk {
    const volume = new SimulatedDisk(this.#seeded());
    for (const directory of ["data", "tmp"]) volume.place(`${directory}/.keep`, new Uint8Array());
    return volume;
  }

  /** What a snapshot of the volume would hold now. */
  snapshot(volume: SimulatedDisk = this.#volume): SimulatedDisk {
    const copy = volume.copy(this.#seeded());
    copy.capacity = volume.capacity;
    // A file system makes a removal durable before it reuses the blocks, so files never come back beyond its size.
    return copy.room > 0 ? copy : volume.copy(this.#seeded(), 1);
  }

  /** Cuts the power, and puts another volume in. */
  mount(volume: SimulatedDisk): void {
    this.losePower();
    this.#volume = this.#applySize(volume);
  }

  /** Every process ends, without a word to its peers. What was not synced may be lost. */
  losePower(): void {
    for (const process of this.processes) process.end({ signal: "power loss" });
    this.#volume = this.#applySize(this.snapshot());
    this.healDisk();
  }

  /** Cuts the power, and gives it another address. */
  move(): void {
    this.losePower();
    this.node = this.cloud.freeNode();
    this.cloud.updateLinks();
  }

  healDisk(): void {
    this.syncMs = SYNC_MS;
    this.stalledUntilMs = 0;
    this.stalledPaths = undefined;
    this.operationsLeft = Infinity;
  }

  /** The volume as a new process sees it. */
  attach(process: Process): SimulatedDisk {
    const { time } = process;
    const { scheduler } = this.cloud;
    const wait = (path: string, ms: number): Promise<void> => {
      const stallMs = this.stalledPaths?.test(path) === false ? 0 : Math.max(0, this.stalledUntilMs - scheduler.nowMs);
      return new Promise((resolve) => void time.run(stallMs + ms, resolve));
    };
    return this.#applySize(this.#volume.attach({
      ...this.#seeded(),
      latency: ({ kind, path }) =>
        wait(path, this.random.between(0.1, 1) * this.syncMs / (kind.startsWith("sync") ? 1 : 10)),
      onRead: () => process.checkMemory(),
      fault: () => {
        if (this.operationsLeft-- !== 0) return undefined;
        scheduler.after(0, () => this.losePower());
        return this.random.pick(["crash-before", "crash-after"] as const);
      },
    }));
  }

  #applySize(disk: SimulatedDisk): SimulatedDisk {
    disk.capacity = this.#volumeSize;
    disk.foreignSize = this.#foreignSize;
    return disk;
  }

  #seeded(): SimulatedDiskOptions {
    return { seed: this.random.below(0xffffffff) };
  }
}

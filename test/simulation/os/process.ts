/** One process on a computer, from its start to its exit. */

import { EventEmitter } from "node:events";
import type { LogFields, LogLevel } from "../../../src/io/log.ts";
import type { ListenAddress, Network, StreamAcceptor } from "../../../src/io/net.ts";
import type { Store } from "../../../src/state/mvcc/mod.ts";
import type { SimulatedDisk } from "../../harness/simulated_disk.ts";
import type { SimulatedHost } from "../../harness/simulated_network.ts";
import type { SimulatedStream } from "../../harness/simulated_stream.ts";
import { ProcessTime } from "../world/clock.ts";
import type { Random } from "../world/random.ts";
import type { Computer } from "./computer.ts";
import { switchTo } from "./current.ts";
import { Pipe } from "./pipes.ts";

export interface Exit {
  readonly code?: number;
  /** Also "power loss" and "out of memory". */
  readonly signal?: string;
}

export interface LogLine {
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: LogFields | undefined;
}

export interface ProcessOptions {
  /** It listens at the computer's address. */
  readonly isServer?: boolean;
  /** It reads this process's standard output while that runs. */
  readonly reader?: Process | undefined;
}

/** Unwinds the code that called `process.exit`. */
export class ProcessExit extends Error {
  override readonly name = "ProcessExit";
}

/** What the runtime and the buffers of a process take of the memory limit. The rest is for its MVCC store. */
const RUNTIME_SIZE = 150_000;
/** A limit that no process here can reach. */
export const AMPLE_MEMORY_SIZE = 1 << 30;
const DNS_MS = 0.5;

export class Process {
  readonly id: number;
  readonly computer: Computer;
  readonly args: readonly string[];
  readonly time: ProcessTime;
  readonly random: Random;
  readonly disk: SimulatedDisk;
  readonly network: Network;
  /** Its listeners for signals. */
  readonly events = new EventEmitter();
  readonly stdin: Pipe;
  readonly stdout: Pipe;
  readonly stderr = new Pipe();
  /** The one that it has created last. */
  store: Store | undefined;
  /** Of its Raft node. */
  lastTick: { readonly memberId: bigint; readonly ms: number } | undefined;
  exit: Exit | undefined;
  /** Of `setTimeout`: neither fired nor cleared. */
  readonly timeouts = new Set<object>();
  /** The client's, which are open or being opened. */
  readonly sockets = new Set<object>();
  /** What the global `fetch` does in it. */
  fetch: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
  readonly #host: SimulatedHost;
  #source: SimulatedHost | undefined;
  readonly #exitListeners: ((exit: Exit) => void)[] = [];

  constructor(computer: Computer, args: readonly string[], { isServer = false, reader }: ProcessOptions = {}) {
    const { cloud } = computer;
    this.id = cloud.nextProcessId();
    this.computer = computer;
    this.args = args;
    this.random = computer.random.branch("process");
    this.time = new ProcessTime(cloud.scheduler, computer.time, 0, () => this.#enter());
    this.disk = computer.attach(this);
    this.stdin = new Pipe(this.time);
    this.stdout = new Pipe(reader?.time);
    this.#host = cloud.network.host(isServer ? computer.node : cloud.takeClientNode(), this.time);
    this.network = {
      listen: (at, acceptor) => this.#host.listen(at, withAdmission(acceptor)),
      resolve: (name) => this.#resolve(name),
      connect: async (to, timeoutMs) => (this.#source ?? this.#host).connect(await this.#addressOf(to), timeoutMs),
    };
    computer.processes.add(this);
  }

  /** Its place in the network. */
  get node(): string {
    return this.#host.name;
  }

  /** Bytes of memory that it needs now. */
  get memorySize(): number {
    if (this.store === undefined) return RUNTIME_SIZE;
    const { slabLive, slabDead, history, index } = this.store.sizes();
    return RUNTIME_SIZE + slabLive + slabDead + history + index;
  }

  /** Runs `main`, which resolves to the exit code. A rejection is a fault of the program, and ends the run. */
  start(main: () => Promise<number>): this {
    const { scheduler } = this.computer.cloud;
    this.time.run(this.random.between(1, 20), () => {
      main().then((code) => this.end({ code }), (error) => {
        if (this.exit !== undefined) return;
        scheduler.after(0, () => {
          throw error;
        });
      });
    });
    return this;
  }

  /** The connections that `work` opens come from the address of `source`. */
  connectingFrom<Result>(source: SimulatedHost, work: () => Result): Result {
    this.#source = source;
    const result = work();
    this.#source = undefined;
    return result;
  }

  /** Calls `listener` in the process `waiter`. */
  onExit(waiter: Process, listener: (exit: Exit) => void): void {
    const tell = (exit: Exit): void => void waiter.time.run(0, () => listener(exit));
    if (this.exit === undefined) this.#exitListeners.push(tell);
    else tell(this.exit);
  }

  signal(signal: string): void {
    if (signal === "SIGKILL" || this.events.listenerCount(signal) === 0) this.end({ signal });
    else this.time.run(0, () => this.events.emit(signal, signal));
  }

  /** Ends it at once, and releases what it holds. */
  end(exit: Exit): void {
    if (this.exit !== undefined) return;
    const { cloud, processes } = this.computer;
    this.exit = exit;
    processes.delete(this);
    this.time.end();
    this.disk.detach();
    if (exit.signal === "power loss") this.#host.losePower();
    else this.#host.end();
    cloud.releaseNode(this.#host.name);
    cloud.observer.onExit(this, exit);
    for (const listener of this.#exitListeners) listener(exit);
  }

  /** The kernel's check. It is made between two events, and at every read of a file. */
  checkMemory(): void {
    if (this.store === undefined || this.computer.memoryLimit >= AMPLE_MEMORY_SIZE) return;
    if (this.memorySize > this.computer.memoryLimit) this.end({ signal: "out of memory" });
  }

  #enter(): void {
    switchTo(this);
    this.checkMemory();
  }

  async #addressOf(to: ListenAddress): Promise<ListenAddress> {
    return "path" in to ? to : { ...to, host: (await this.#resolve(to.host))[0] };
  }

  async #resolve(name: string): Promise<readonly string[]> {
    if (/^[\d.]+$/.test(name)) return [name];
    await new Promise<void>((resolve) => this.time.run(DNS_MS, resolve));
    const { wrongDns, dnsCache, cloud } = this.computer;
    const addresses = (wrongDns ?? dnsCache)?.(name) ?? cloud.addressesOf(name);
    if (addresses.length > 0) return addresses;
    throw Object.assign(new Error(`simulated ENOTFOUND: ${name}`), { code: "ENOTFOUND" });
  }
}

/** The simulated network takes every connection. The system's asks the acceptor first. */
function withAdmission(acceptor: StreamAcceptor): StreamAcceptor {
  const admitted = new Set<string>();
  return {
    onStream(stream) {
      if ((stream as SimulatedStream).isClosed || acceptor.admitsConnection?.(stream.remoteAddress) === false) {
        return stream.destroy();
      }
      admitted.add(stream.remoteAddress);
      acceptor.onStream(stream);
    },
    onStreamClosed(remoteAddress) {
      if (admitted.delete(remoteAddress)) acceptor.onStreamClosed(remoteAddress);
    },
  };
}

/** What all computers share: the scheduler, the network with its addresses and DNS, and the object store. */

import { SimulatedNetwork } from "../../harness/simulated_network.ts";
import type { Random } from "../world/random.ts";
import { Scheduler } from "../world/scheduler.ts";
import type { Computer } from "./computer.ts";
import { switchTo } from "./current.ts";
import { type Exit, type LogLine, type Process, ProcessExit } from "./process.ts";

/** Few, so that a computer that moves often gets an address that another one had. */
const NODE_COUNT = 12;
const NO_PROCESS = { run: () => ({ cancel() {} }), runNow() {} };

export interface CloudObserver {
  onLog(process: Process, line: LogLine): void;
  onExit(process: Process, exit: Exit): void;
}

export class Cloud {
  readonly scheduler = new Scheduler();
  readonly network: SimulatedNetwork;
  readonly random: Random;
  readonly observer: CloudObserver;
  readonly computers: Computer[] = [];
  /** By URL. */
  readonly objects = new Map<string, Uint8Array>();
  /** The computers that have created an object since this was cleared. */
  readonly objectWriters = new Set<Computer>();
  /** The share of requests to the object store that fail, before or after they took effect. */
  storeFailureRate = 0;
  /** What each of its requests takes beyond the usual time. */
  storeDelayMs = 0;
  /** Its listings end early, lack the newest objects, or come in any order. None of them says so. */
  listingFault: "short" | "stale" | "reordered" | undefined = undefined;
  /** DNS names that stand for several computers, such as a headless service. */
  readonly services = new Map<string, () => readonly Computer[]>();
  readonly #nodes = Array.from({ length: NODE_COUNT }, (_, i) => `n${i + 1}`);
  readonly #clientNodes = new Set<string>();
  #processCount = 1;

  constructor(random: Random, observer: CloudObserver) {
    this.random = random;
    this.observer = observer;
    this.network = new SimulatedNetwork({ scheduler: this.scheduler, random: random.branch("network") });
    for (const node of this.#nodes) this.network.host(node, NO_PROCESS).losePower();
  }

  nextProcessId(): number {
    return ++this.#processCount;
  }

  /** A place in the network that no computer has. */
  freeNode(): string {
    return this.random.pick(this.#nodes.filter((node) => this.computers.every((computer) => computer.node !== node)));
  }

  /** A place in the network for a process that only connects. No partition cuts it off. */
  takeClientNode(): string {
    let number = 1;
    while (this.#clientNodes.has(`c${number}`)) number++;
    this.#clientNodes.add(`c${number}`);
    return `c${number}`;
  }

  releaseNode(node: string): void {
    this.#clientNodes.delete(node);
  }

  /** What DNS should respond with. */
  addressesOf(name: string): string[] {
    const computers = this.services.get(name)?.() ?? this.computers.filter((computer) => computer.name === name);
    return computers.map(({ address }) => address);
  }

  /** Cuts the links between computers that are on different sides, and repairs the others. */
  updateLinks(): void {
    for (const from of this.computers) {
      for (const to of this.computers) this.network.link(from.node, to.node).isCut = from.side !== to.side;
    }
  }

  /** Runs events until `isDone`, or until the time is over. Ends every process. */
  run(isDone: () => boolean, deadlineMs: number): boolean {
    try {
      for (;;) {
        try {
          return this.scheduler.runUntilDone(isDone, deadlineMs, 100);
        } catch (error) {
          if (!(error instanceof ProcessExit)) throw error;
        }
      }
    } finally {
      for (const { processes } of this.computers) for (const { time } of processes) time.end();
      switchTo(undefined);
    }
  }
}

import { Coverage } from "../../simulation/world/coverage.ts";
import { Random } from "../../simulation/world/random.ts";
import { Scheduler } from "../../simulation/world/scheduler.ts";
import { Story } from "../../simulation/world/story.ts";
import { Checker } from "./checker.ts";
import { Machine } from "./machine.ts";
import { Network } from "./network.ts";
import { Process, type Surroundings } from "./process.ts";
import { type Context, drawSetup, type Setup, TICK_MS } from "./setup.ts";
import { Writes } from "./writes.ts";

export type End = "power failure" | "kill" | "stop";

/** The machines of one seed, their processes, and the network between them. */
export class Group implements Context {
  readonly scheduler = new Scheduler();
  readonly checker = new Checker();
  readonly writes = new Writes();
  readonly coverage = new Coverage();
  readonly random: Random;
  readonly story: Story;
  readonly setup: Setup;
  readonly network: Network;
  readonly machines: Machine[];
  /** Faults that chance would seldom time well begin at these moments. */
  onElected: (id: bigint) => void = () => {};
  onReplacing: (id: bigint) => void = () => {};
  onRemovingItself: (id: bigint) => void = () => {};
  /** Each is called after every WAL write, until it returns true. */
  readonly writeWatchers = new Set<(process: Process) => boolean>();
  readonly #processes = new Map<bigint, Process>();
  /** For each machine, how often its process has ended. A start that finds another number is outdated. */
  readonly #endCounts = new Map<bigint, number>();
  #failure: unknown;

  constructor(seed: number, tellsStory: boolean) {
    this.random = new Random(seed).branch("group");
    this.story = new Story(tellsStory, () => this.scheduler.nowMs);
    this.setup = drawSetup(this.random);
    this.network = new Network(this, (id) => this.processOf(id));
    const ids = Array.from({ length: this.setup.machineCount }, (_, i) => BigInt(i + 1));
    this.machines = ids.map((id) => new Machine(this, id, ids.slice(0, this.setup.voterCount)));
    for (const machine of this.machines) machine.format().then(() => this.#start(machine)).catch(this.fail);
    this.story.tell(() => JSON.stringify(this.setup));
    this.run(TICK_MS);
  }

  readonly fail = (error: unknown): void => void (this.#failure ??= error);

  /** The processes that run, and are not stopping. */
  get processes(): Process[] {
    return [...this.#processes.values()].filter(({ isStopped }) => !isStopped);
  }

  /** The leader of the latest term that has one. */
  get leader(): Process | undefined {
    return this.processes.filter(({ raft }) => raft.role === "leader").sort((a, b) => b.raft.term - a.raft.term)[0];
  }

  processOf(id: bigint): Process | undefined {
    const process = this.#processes.get(id);
    return process?.isStopped ? undefined : process;
  }

  machineOf(id: bigint): Machine {
    return this.machines[Number(id) - 1];
  }

  /** Lets time pass. Throws the first violation. */
  run(durationMs: number): void {
    const { scheduler } = this;
    try {
      scheduler.runUntilDone(() => this.#failure !== undefined, scheduler.nowMs + durationMs, 10);
    } catch (error) {
      this.fail(error);
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Ends the machine's process, also during its start or stop, and starts another after `downMs`. */
  restart(machine: Machine, end: End, downMs: number): void {
    const { id } = machine;
    const process = this.processOf(id);
    const { scheduler, random } = this;
    if (end === "stop" && process === undefined) return;
    this.story.tell(() => `member ${id}: ${end}`);
    this.coverage.count(`ends by ${end}`);
    const onEnded = (): void => {
      const count = (this.#endCounts.get(id) ?? 0) + 1;
      this.#endCounts.set(id, count);
      machine.reset(end === "power failure");
      scheduler.after(downMs, () => this.#endCounts.get(id) === count && this.#start(machine).catch(this.fail));
    };
    if (end === "stop") process!.stop().then(onEnded, this.fail);
    else {
      if (process !== undefined) process.isStopped = true;
      onEnded();
    }
    for (const other of this.processes) {
      this.network.break(other.id, id, 0, 0);
      if (random.chance(0.5)) other.inbox.gone.add(id);
    }
  }

  async #start(machine: Machine): Promise<void> {
    const { random, network, scheduler } = this;
    const { id } = machine;
    const opened = await machine.open();
    const program = random.pick(this.setup.programs);
    this.story.tell(() => `member ${id} starts as ${program}, with entries up to ${opened.lastIndex}`);
    this.#processes.set(id, new Process(this, machine, opened, program, this.#surroundings));
    // A member learns whether a peer honors fences when it connects, which may be late in a term.
    for (const other of this.machines) {
      network.link(id, other.id).honorsFences = false;
      for (const [from, to] of [[id, other.id], [other.id, id]]) {
        scheduler.after(random.chance(0.85) ? 0 : random.between(0, 2000), () => {
          network.link(from, to).honorsFences = (this.#processes.get(to)?.program ?? "etcd") !== "etcd";
        });
      }
    }
  }

  readonly #surroundings: Surroundings = {
    send: (sender, message) => this.network.send(sender, message),
    honorsFences: (from, to) => this.network.honorsFences(from, to),
    storedOf: (id) => this.machineOf(id).stored,
    onHoldingBack: () => this.processes.forEach(({ clients }) => clients.allowOvertaking()),
    onElected: (id) => this.onElected(id),
    onReplacing: (id) => this.onReplacing(id),
    onRemovingItself: (id) => this.onRemovingItself(id),
    onWritten: (process) => {
      for (const watcher of this.writeWatchers) if (watcher(process)) this.writeWatchers.delete(watcher);
    },
  };
}

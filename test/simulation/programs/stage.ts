/** The cluster that the programs call, its faults, and what the checks know of them. */

import { FAULT_TEXT } from "../../harness/fault_texts.ts";
import { Cloud, Computer, Process, resultOf, startCommand } from "../os/mod.ts";
import { Coverage } from "../world/coverage.ts";
import type { Random } from "../world/random.ts";
import { Story } from "../world/story.ts";
import { Balancer } from "./balancer.ts";

export type Rule = "independence" | "close" | "truth" | "deadline" | "state" | "failover" | "crash";

export const ROOT_LOGIN = { user: "root", password: "root" };
/** How a member fails in an outage, with weights. A partitioned member has lost its peers, but not its clients. */
export const FAILURES = { "killed": 1, "without power": 1, "frozen": 2, "partitioned": 3 };

/** A write of a key that nothing else writes. `applied` is what its program was told. */
export interface Write {
  readonly key: string;
  applied: "yes" | "no" | "maybe";
  /** Undefined while the call waits. */
  told?: string;
}

export class Stage {
  readonly cloud: Cloud;
  readonly story: Story;
  readonly coverage = new Coverage();
  readonly violations: string[] = [];
  readonly computers: readonly Computer[];
  /** Programs run on it, and so does `lab`: the operator, the faults and the last checks. */
  readonly laptop: Computer;
  readonly lab: Process;
  readonly balancer: Balancer;
  readonly hasUsers: boolean;
  readonly writes: Write[] = [];
  /** The acknowledged changes of the keys that observers follow, in order. */
  readonly changes: { readonly ms: number; readonly revision: number }[] = [];
  /** By name, the `lost` signal of its last holder. */
  readonly holders = new Map<string, AbortSignal>();
  /** No fault has happened yet. Compactions and expired tokens are none. */
  isCalm = true;
  /** When the operator's last change of the programs' password ended. Infinity while one is in progress. */
  revokedMs = -Infinity;
  /** Since when some members, or all, have refused connections. */
  someDownMs = Infinity;
  allDownMs = Infinity;
  /** Called just before a fault, and a moment after it. */
  onFault: () => void = () => {};
  readonly onFaultEnd: (() => void)[] = [];
  readonly #members: Process[] = [];

  constructor(random: Random, tellsStory: boolean, memberCount?: number) {
    this.cloud = new Cloud(random.branch("cloud"), {
      onLog: ({ computer }, { level, message }) => {
        if (level === "fatal" || FAULT_TEXT.test(message)) this.fail("crash", `${computer.name}: ${message}`);
      },
      onExit() {},
    });
    this.story = new Story(tellsStory, () => this.nowMs);
    const length = memberCount ?? random.pick([1, 3, 3]);
    this.computers = Array.from({ length }, (_, i) => new Computer(this.cloud, `db-${i}`));
    this.laptop = new Computer(this.cloud, "laptop");
    this.lab = new Process(this.laptop, []);
    this.hasUsers = random.chance(0.5);
    for (const computer of this.computers) this.#start(computer);
    this.balancer = new Balancer(this, random.branch("balancer"));
  }

  get nowMs(): number {
    return this.cloud.scheduler.nowMs;
  }

  get endpoints(): string[] {
    return this.computers.map(({ address }) => `http://${address}:2379`);
  }

  /** The revision of the last change that was acknowledged before `ms`. */
  revisionBefore(ms: number): number {
    return this.changes.findLast((change) => change.ms < ms)?.revision ?? 0;
  }

  fail(rule: Rule, text: string): void {
    this.violations.push(`${rule}: ${text}`);
    this.story.tell(() => `VIOLATION ${rule}: ${text}`);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.lab.time.after(delayMs, resolve));
  }

  async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await this.sleep(20);
  }

  /** The places in the network from which programs reach the members. */
  get #clientNodes(): string[] {
    const programs = [...this.laptop.processes].filter((process) => process !== this.lab);
    return [...programs, this.balancer.computer].map(({ node }) => node);
  }

  #start(computer: Computer): void {
    const { name } = computer;
    const flags = Object.entries({
      ...{ name, "data-dir": "/data/keelson", "heartbeat-interval": 250, "election-timeout": 1250 },
      "initial-cluster": this.computers.map(({ name }) => `${name}=http://${name}:2380`).join(),
      ...{ "listen-client-urls": "http://0.0.0.0:2379", "advertise-client-urls": `http://${name}:2379` },
      ...{ "listen-peer-urls": "http://0.0.0.0:2380", "initial-advertise-peer-urls": `http://${name}:2380` },
    }).map(([flag, value]) => `--${flag}=${value}`);
    this.#members[this.computers.indexOf(computer)] = startCommand(computer, flags, { isServer: true });
  }

  /** Adds latency in each direction between these members and their clients, until the network is healed. */
  moveAway(computers: readonly Computer[], distanceMs: number): void {
    const { network } = this.cloud;
    this.isCalm = false;
    for (const { node } of computers) {
      for (const link of this.#clientNodes.flatMap((other) => [network.link(node, other), network.link(other, node)])) {
        link.delayMinMs += 0.9 * distanceMs;
        link.delayMaxMs += distanceMs;
      }
    }
  }

  /** Makes one member fail. Returns what brings it back, and heals the network. */
  takeOut(computer: Computer, failure: keyof typeof FAILURES): () => void {
    const { network } = this.cloud;
    const member = this.#members[this.computers.indexOf(computer)];
    let isOver = false;
    // A pause cannot be cut short, so it is extended.
    const freeze = (): void => {
      member.time.pauseUntil(this.nowMs + 1000);
      void this.sleep(900).then(() => isOver || freeze());
    };
    this.#announce(`outage, ${failure}`, `${computer.name} at ${computer.address}`);
    if (failure === "killed") member.signal("SIGKILL");
    else if (failure === "without power") computer.losePower();
    else if (failure === "frozen") freeze();
    else {
      for (const { node } of this.computers.filter((other) => other !== computer)) {
        network.link(node, computer.node).isCut = network.link(computer.node, node).isCut = true;
      }
    }
    return () => {
      isOver = true;
      network.heal();
      if (member.exit !== undefined) this.#start(computer);
      this.story.tell(() => "the outage has ended");
    };
  }

  #announce(fault: string, details: string): void {
    this.isCalm = false;
    this.coverage.count(`event: ${fault}`);
    this.story.tell(() => `EVENT ${fault} (${details})`);
    this.onFault();
    void this.sleep(400).then(this.onFault);
  }

  /** One fault, which has ended when this resolves. */
  async disturb(random: Random): Promise<void> {
    const { network } = this.cloud;
    const index = random.below(this.computers.length);
    const computer = this.computers[index];
    const member = this.#members[index];
    const nodes = this.#clientNodes;
    const durationMs = random.pick([300, 300, 3000, 8000, 8000, 16_000, 30_000]);
    const whileDown = async (computers: readonly Computer[], refuses: boolean) => {
      if (refuses) this.someDownMs = this.nowMs;
      if (refuses && computers.length === this.computers.length) this.allDownMs = this.nowMs;
      await this.sleep(durationMs);
      this.someDownMs = this.allDownMs = Infinity;
      for (const one of computers) this.#start(one);
    };
    const whileLinks = async (computers: readonly Computer[], change: object, bothWays = 0.8) => {
      for (const { node } of computers) {
        for (const other of nodes) Object.assign(network.link(node, other), change);
        for (const other of nodes) if (random.chance(bothWays)) Object.assign(network.link(other, node), change);
      }
      await this.sleep(durationMs);
      network.heal();
    };
    const kill = (members: readonly Process[]) => {
      for (const one of members) one.signal("SIGKILL");
      return whileDown(members.map((one) => one.computer), true);
    };
    const [name, run] = random.pick(Object.entries({
      "kill": () => kill([member]),
      "kill all": () => kill(this.#members),
      "kill before its responses arrive": async () => {
        for (const node of nodes) network.link(computer.node, node).isCut = true;
        await this.sleep(100);
        const down = kill([member]);
        for (const node of nodes) network.reset(computer.node, node);
        await this.sleep(1);
        network.heal();
        await down;
      },
      "restart": async () => {
        member.signal("SIGTERM");
        await resultOf(member);
        await whileDown([computer], true);
      },
      "power loss": () => (computer.losePower(), whileDown([computer], false)),
      "pause": () => (member.time.pauseUntil(this.nowMs + durationMs), this.sleep(durationMs)),
      "reset connections": () => nodes.forEach((node) => network.reset(computer.node, node)),
      "programs lose one member": () => whileLinks([computer], { isCut: true }),
      "programs lose all members": () => whileLinks(this.computers, { isCut: true }),
      "programs get no responses": () => whileLinks(this.computers, { isCut: true }, 0),
      "packet loss": () => whileLinks(this.computers, { lossRate: 0.2, delayMaxMs: 60 }),
    }));
    this.#announce(name, `${computer.name} at ${computer.address}, ${durationMs} ms`);
    await run();
    for (const check of this.onFaultEnd) check();
    this.story.tell(() => "the fault has ended");
  }
}

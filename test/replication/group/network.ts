import { fenceOf, type Message, MessageType } from "../../../src/cluster/raft/mod.ts";
import type { Process } from "./process.ts";
import type { Context } from "./setup.ts";
import { contentOf } from "./writes.ts";

/** A connection delivers its messages in order, until it ends. */
interface Connection {
  lastDeliveryMs: number;
  endMs: number;
}

/** The way from one member to another. */
interface Link {
  connection: Connection;
  cutUntilMs: number;
  /** Whether the sender believes that the receiver honors fences. */
  honorsFences: boolean;
  /** Until then it believes the opposite, and posts its proposals, which pass those that wait in the connection. */
  postsUntilMs: number;
}

/**
 * The contract of the peer transport: any message may be lost, and no proposal is doubled. A lost proposal is reported
 * before the next one is sent, and a fenced one reaches no program that ignores fences.
 */
export class Network {
  /** The chance that a leader drops a proposal silently, as with a full inbox. */
  dropChance = 0;
  disorder: number;
  readonly #context: Context;
  readonly #processOf: (id: bigint) => Process | undefined;
  readonly #links = new Map<number, Link>();

  constructor(context: Context, processOf: (id: bigint) => Process | undefined) {
    this.#context = context;
    this.#processOf = processOf;
    this.disorder = context.setup.disorder;
  }

  link(from: bigint, to: bigint): Link {
    const key = Number(from) * 16 + Number(to);
    if (!this.#links.has(key)) {
      this.#links.set(key, { connection: connect(), cutUntilMs: 0, honorsFences: false, postsUntilMs: 0 });
    }
    return this.#links.get(key)!;
  }

  send(sender: Process, message: Message): void {
    const { scheduler, random, coverage, story } = this.#context;
    const { type, to } = message;
    const { connection, cutUntilMs, postsUntilMs } = this.link(sender.id, to);
    const receiver = this.#processOf(to);
    const isFenced = type === MessageType.PROPOSAL && fenceOf(message) !== undefined;
    const isCut = scheduler.nowMs < cutUntilMs || receiver === undefined || receiver.isPaused ||
      (isFenced && receiver.program === "etcd");
    story.tell(() => `${sender.id} -> ${to}${isCut ? " (cut)" : ""}: ${textOf(message)}`);
    if (isCut) {
      this.#report(sender.id, to);
      return this.#onEnded(sender, message, false);
    }
    const deliver = (): void => {
      const hasArrived = scheduler.nowMs < connection.endMs && this.#deliver(receiver, message);
      this.#onEnded(sender, message, hasArrived);
    };
    if (type !== MessageType.PROPOSAL && type !== MessageType.SNAPSHOT && this.disorder > 0) {
      if (random.chance(this.disorder)) scheduler.after(random.exponential(300), deliver);
      if (random.chance(this.disorder)) return coverage.count("lost messages");
    }
    const isPosted = type === MessageType.PROPOSAL && !isFenced && scheduler.nowMs < postsUntilMs;
    if (isPosted) return void scheduler.after(random.between(1, 8), deliver);
    connection.lastDeliveryMs = Math.max(connection.lastDeliveryMs, scheduler.nowMs + random.between(1, 8));
    scheduler.at(connection.lastDeliveryMs, deliver);
  }

  honorsFences(from: bigint, to: bigint): boolean {
    const { honorsFences, postsUntilMs } = this.link(from, to);
    return honorsFences && this.#context.scheduler.nowMs >= postsUntilMs;
  }

  /** Gives the sender a wrong belief for this time, without the report of a loss. */
  forgetFences(from: bigint, to: bigint, ms: number): void {
    this.link(from, to).postsUntilMs = this.#context.scheduler.nowMs + ms;
  }

  /** Holds back what is sent from now on. */
  delay(from: bigint, to: bigint, delayMs: number): void {
    const { connection } = this.link(from, to);
    connection.lastDeliveryMs = Math.max(connection.lastDeliveryMs, this.#context.scheduler.nowMs + delayMs);
  }

  /** Replaces the connection. The old one still delivers for `lingerMs`, and the new one opens after `cutMs`. */
  break(from: bigint, to: bigint, lingerMs: number, cutMs: number): void {
    const link = this.link(from, to);
    const { nowMs } = this.#context.scheduler;
    link.connection.endMs = nowMs + lingerMs;
    link.connection = connect();
    link.cutUntilMs = Math.max(link.cutUntilMs, nowMs + cutMs);
    this.#report(from, to);
  }

  heal(): void {
    this.disorder = this.dropChance = 0;
    for (const link of this.#links.values()) link.cutUntilMs = 0;
  }

  #deliver(receiver: Process, message: Message): boolean {
    const { random, writes } = this.#context;
    if (receiver.isStopped) return false;
    if (message.type === MessageType.PROPOSAL && random.chance(this.dropChance)) {
      for (const entry of message.entries) writes.allowOvertaking(contentOf(entry)!.number);
      return false;
    }
    receiver.receive(message);
    return true;
  }

  #onEnded(sender: Process, { type, to }: Message, hasArrived: boolean): void {
    if (!hasArrived) this.#context.coverage.count("lost messages");
    if (type !== MessageType.SNAPSHOT) return;
    sender.inbox.snapshotReports.push({ id: to, hasArrived });
    sender.wake();
  }

  #report(from: bigint, to: bigint): void {
    this.#processOf(from)?.inbox.unreachable.add(to);
    this.#processOf(from)?.wake();
  }
}

function connect(): Connection {
  return { lastDeliveryMs: 0, endMs: Infinity };
}

function textOf({ type, term, index, logTerm, commit, reject, entries, snapshot }: Message): string {
  const name = Object.entries(MessageType).find(([, value]) => value === type)![0];
  const what = type === MessageType.PROPOSAL
    ? `writes ${entries.map((entry) => contentOf(entry)?.number)}`
    : `commit ${commit}, ${snapshot ? `snapshot ${snapshot.index}` : `${entries.length} entries`}`;
  return `${name}${reject ? " rejected" : ""} term ${term}, at ${logTerm}/${index}, ${what}`;
}

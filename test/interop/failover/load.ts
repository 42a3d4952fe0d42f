/** A load of clients that never retry. It records a history of every call, which test/interop/judge checks. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { delay, until } from "../../harness/until.ts";
import { bytes, prefixEnd } from "../../processes/client.ts";
import { STALL_TEXT, TooSlow } from "../../runner/starvation.ts";
import { type Effect, entryOf, type HistoryRecord, nowMicroseconds } from "../history/records.ts";
import { expectSound, judgeHistory } from "../history/verdict.ts";
import type { Call, Caller } from "./callers.ts";
import { effectOf } from "./effects.ts";

/** A pipeline sends so many puts at once. */
const BURST_COUNT = 4;
/** A load ends by itself after this time, if a test has failed to stop it. */
const LOAD_MS_MAX = 600_000;
const EXAMPLES_MAX = 5;

export interface CallRecord {
  /** The name of the member that got the call. */
  readonly member: string;
  /** The protocol and the method. */
  readonly kind: string;
  /** These are Unix times, so that they can be compared with a server log. */
  readonly startMs: number;
  readonly endMs: number;
  readonly error: string | undefined;
}

/** One pass of a script. It ends at the first call that fails. */
export interface Pass {
  /** No other pass has this key, or a key that begins with it. A script puts no value twice into a key. */
  readonly key: string;
  readonly call: Call;
  /** Records a call that is not an RPC. */
  record<T>(method: string, send: () => Promise<T>, describe?: Describe<T>): Promise<T>;
  /** The history, for the records of a watch. */
  readonly records: HistoryRecord[];
  /** The key of the put that was acknowledged last, at whichever member. */
  latestKey(): string | undefined;
}

/** It gets no response if the call has failed. */
type Describe<T> = (response: T | undefined) => Effect;

/** It throws if a response is wrong in a way that the history does not show. */
export type Script = (pass: Pass) => Promise<void>;

export interface Pipeline {
  /** The time between two bursts. */
  readonly pauseMs: number;
  /** It sends nothing while so many puts have no response. */
  readonly openCountMax: number;
  /** The member must apply the puts in the order in which they were sent. etcd does not. */
  readonly isOrdered: boolean;
}

class FailedCall extends Error {}

let loadCount = 0;

export class Load {
  readonly calls: CallRecord[] = [];
  readonly #number = loadCount++;
  readonly #prefix = `load/${this.#number}/`;
  readonly #records: HistoryRecord[] = [];
  readonly #wrongResponses: string[] = [];
  readonly #clients: Promise<void>[] = [];
  readonly #callers = new Set<Caller>();
  readonly #open = new Set<Promise<unknown>>();
  #endMs = Date.now() + LOAD_MS_MAX;
  #keyCount = 0;
  #latestKey: string | undefined;

  /** Adds a client that repeats the script. It pauses for a random time with a mean of `pauseMs` before each call. */
  repeat(member: string, caller: Caller, script: Script, pauseMs: number): void {
    const record: Pass["record"] = async (method, send, describe = () => ({})) => {
      if (this.#isRunning) await delay(2 * Math.random() * pauseMs);
      return await this.#record(member, `${caller.protocol} ${method}`, send, describe);
    };
    const call: Call = (method, request) =>
      record(method.name, () => caller.call(method, request), (response) => effectOf(method, request, response));
    this.#add(caller, async () => {
      while (this.#isRunning) {
        const key = this.#newKey();
        await script({ key, call, record, records: this.#records, latestKey: () => this.#latestKey }).catch((error) => {
          if (error instanceof FailedCall) return;
          this.#wrongResponses.push(`${key}, over ${caller.protocol} at ${member}: ${error.message}`);
        });
      }
    });
  }

  /** Adds a client that sends puts without waiting for responses. */
  pipeline(member: string, caller: Caller, { pauseMs, openCountMax, isOrdered }: Pipeline): void {
    const sequence = isOrdered ? `pipeline ${this.#clients.length}` : "";
    const method = KV.method.put;
    this.#add(caller, async () => {
      const open = new Set<Promise<unknown>>();
      for (; this.#isRunning; await delay(pauseMs)) {
        for (let i = 0; i < BURST_COUNT && open.size < openCountMax; i++) {
          const request = { key: bytes(this.#newKey()) };
          const put: Promise<unknown> = this.#record(
            member,
            `${caller.protocol} pipelined Put`,
            () => caller.call(method, request),
            (response) => ({ ...effectOf(method, request, response), sequence }),
          ).catch(() => {}).finally(() => open.delete(put));
          open.add(put);
        }
      }
      await Promise.all(open);
    });
  }

  /** Waits until so many further calls have ended. */
  async advance(count: number): Promise<void> {
    const goal = this.calls.length + count;
    await until(() => this.calls.length >= goal, `${count} calls end`);
  }

  /** Waits until the calls that are open now have ended, such as the first ones on new connections. */
  async settle(): Promise<void> {
    await Promise.allSettled([...this.#open]);
  }

  /** Runs `work` beside the clients. Then it stops them, waits for their calls, and closes their callers. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } finally {
      this.#endMs = 0;
      await Promise.all(this.#clients);
      for (const caller of this.#callers) caller.close?.();
    }
  }

  /**
   * Reads all keys, writes the history into `directory`, and throws if it has a violation or a response was wrong. Failed
   * calls are for the test to judge.
   */
  async verify(reader: Caller, directory: string): Promise<void> {
    const records = this.#records;
    const start = nowMicroseconds();
    const request = { key: bytes(this.#prefix), rangeEnd: prefixEnd(this.#prefix) };
    const { header, kvs } = await reader.call(KV.method.range, request).finally(() => reader.close?.());
    const found = kvs.map(entryOf);
    const writes = records.flatMap((record) => "call" in record && record.call.writes || []);
    const missing = new Set(writes.map(({ key }) => key)).difference(new Set(found.map(({ key }) => key)));
    const reads = [...found, ...[...missing].map((key) => ({ key, isAbsent: true }))];
    records.push({
      call: { client: "last", start, end: nowMicroseconds(), revision: Number(header!.revision), reads },
    });
    const path = join(directory, `load-${this.#number}.jsonl`);
    writeFileSync(path, records.map((record) => `${JSON.stringify(record)}\n`).join(""));
    const hasWatches = records.some((record) => "watch" in record);
    expectSound(await judgeHistory(path), hasWatches ? ["writes", "events"] : ["writes"]);
    const wrong = this.#wrongResponses;
    if (wrong.length > 0) {
      throw new Error(`${wrong.length} responses were wrong: ${wrong.slice(0, EXAMPLES_MAX).join("; ")}`);
    }
  }

  get #isRunning(): boolean {
    return Date.now() < this.#endMs;
  }

  #newKey(): string {
    return `${this.#prefix}${this.#keyCount++}.`;
  }

  #add(caller: Caller, client: () => Promise<void>): void {
    this.#callers.add(caller);
    this.#clients.push(client());
  }

  async #record<T>(member: string, kind: string, send: () => Promise<T>, describe: Describe<T>): Promise<T> {
    const startMs = Date.now();
    const call = { client: `${kind} at ${member}`, start: nowMicroseconds(), end: 0 };
    this.#records.push({ call });
    let error: string | undefined;
    let response: T | undefined;
    const pending = send();
    this.#open.add(pending);
    try {
      return response = await pending;
    } catch (cause) {
      throw new FailedCall(error = (cause as Error).message || "an error without a message");
    } finally {
      this.#open.delete(pending);
      this.calls.push({ member, kind, startMs, endMs: Date.now(), error });
      const { writes: [write] = [] } = Object.assign(call, { end: nowMicroseconds(), error }, describe(response));
      if (error === undefined && write !== undefined && !write.isAbsent) this.#latestKey = write.key;
    }
  }
}

export function longestMs(calls: readonly CallRecord[]): number {
  return calls.reduce((longest, { startMs, endMs }) => Math.max(longest, endMs - startMs), 0);
}

/** One line for each error, with its count and the kinds of calls that got it. */
export function describeFailures(calls: readonly CallRecord[]): string[] {
  const byError = Map.groupBy(calls.filter(({ error }) => error !== undefined), ({ error }) => error!.trim());
  return [...byError].map(([error, failed]) =>
    `${failed.length} x ${error} (${[...new Set(failed.map(({ kind }) => kind))].sort().join(", ")})`
  );
}

/** If all failures are timeouts, the runner checks whether the machine starved a process since the first began. */
export function expectNoFailure(event: string, calls: readonly CallRecord[]): void {
  const failed = calls.filter(({ error }) => error !== undefined);
  if (failed.length === 0) return;
  const message = [`${event}:`, ...describeFailures(failed)].join("\n");
  if (!failed.every(({ error }) => STALL_TEXT.test(error!))) throw new Error(message);
  throw new TooSlow(message, Date.now() - failed[0].startMs);
}

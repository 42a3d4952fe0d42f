/** A load of clients that never retry. It records every call, and checks afterwards that no write was lost or applied twice. */
import assert from "node:assert/strict";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { delay, until } from "../../harness/until.ts";
import { bytes, prefixEnd, text } from "../../processes/client.ts";
import { STALL_TEXT, TooSlow } from "../../runner/starvation.ts";
import type { Call, Caller } from "./callers.ts";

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
  /** No other pass has this key, or a key that begins with it. A script puts each key at most once. */
  readonly key: string;
  readonly call: Call;
  /** Records a call that is not an RPC. */
  record<T>(method: string, send: () => Promise<T>): Promise<T>;
  /** The keys whose put was acknowledged, and that no script deletes. */
  readonly kept: string[];
  /** The keys whose deletion was acknowledged. */
  readonly deleted: Set<string>;
}

/** It throws if a response is wrong. */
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
  readonly #prefix = `load/${loadCount++}/`;
  readonly #kept: string[] = [];
  readonly #deleted = new Set<string>();
  readonly #violations: string[] = [];
  readonly #clients: Promise<void>[] = [];
  readonly #callers = new Set<Caller>();
  readonly #open = new Set<Promise<unknown>>();
  #endMs = Date.now() + LOAD_MS_MAX;
  #keyCount = 0;

  /** Adds a client that repeats the script. It pauses for a random time with a mean of `pauseMs` before each call. */
  repeat(member: string, caller: Caller, script: Script, pauseMs: number): void {
    const record = async <T>(method: string, send: () => Promise<T>) => {
      if (this.#isRunning) await delay(2 * Math.random() * pauseMs);
      return await this.#record(member, `${caller.protocol} ${method}`, send);
    };
    const call: Call = (method, request) => record(method.name, () => caller.call(method, request));
    this.#add(caller, async () => {
      while (this.#isRunning) {
        const key = this.#newKey();
        await script({ key, call, record, kept: this.#kept, deleted: this.#deleted }).catch((error) => {
          if (error instanceof FailedCall) return;
          this.#violations.push(`${key}, over ${caller.protocol} at ${member}: ${error.message}`);
        });
      }
    });
  }

  /** Adds a client that sends puts without waiting for responses. */
  pipeline(member: string, caller: Caller, { pauseMs, openCountMax, isOrdered }: Pipeline): void {
    this.#add(caller, async () => {
      const puts: Promise<[key: string, revision: bigint] | undefined>[] = [];
      let openCount = 0;
      const put = async (key: string): Promise<[string, bigint]> => {
        const send = () => caller.call(KV.method.put, { key: bytes(key) });
        const { header } = await this.#record(member, `${caller.protocol} pipelined Put`, send);
        this.#kept.push(key);
        return [key, header!.revision];
      };
      for (; this.#isRunning; await delay(pauseMs)) {
        for (let i = 0; i < BURST_COUNT && openCount < openCountMax; i++) {
          openCount++;
          puts.push(put(this.#newKey()).catch(() => undefined).finally(() => openCount--));
        }
      }
      const applied = (await Promise.all(puts)).filter((put) => put !== undefined);
      if (!isOrdered) return;
      for (let i = 1; i < applied.length; i++) {
        const [[first, firstRevision], [second, secondRevision]] = [applied[i - 1], applied[i]];
        if (firstRevision < secondRevision) continue;
        this.#violations.push(
          `${member} got ${first} before ${second}, but applied them at revisions ${firstRevision} and ${secondRevision}`,
        );
      }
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

  /** Throws if a response was wrong, or if the store differs from the responses. Failed calls are for the test to judge. */
  async verify(reader: Caller): Promise<void> {
    assert(this.#kept.length > 0, "no put was acknowledged");
    const request = { key: bytes(this.#prefix), rangeEnd: prefixEnd(this.#prefix), keysOnly: true };
    const { kvs } = await reader.call(KV.method.range, request).finally(() => reader.close?.());
    const versions = new Map(kvs.map(({ key, version }) => [text(key), version]));
    const findings = Object.entries({
      "writes were lost": this.#kept.filter((key) => !versions.has(key)),
      "writes were applied twice": [...versions.keys()].filter((key) => versions.get(key) !== 1n),
      "deleted keys exist": [...this.#deleted].filter((key) => versions.has(key)),
      "responses were wrong": this.#violations,
    }).filter(([, found]) => found.length > 0);
    if (findings.length === 0) return;
    const lines = findings.map(([what, found]) =>
      `${found.length} ${what}: ${found.slice(0, EXAMPLES_MAX).join("; ")}`
    );
    throw new Error(lines.join("\n"));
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

  async #record<T>(member: string, kind: string, send: () => Promise<T>): Promise<T> {
    const startMs = Date.now();
    let error: string | undefined;
    const response = send();
    this.#open.add(response);
    try {
      return await response;
    } catch (cause) {
      throw new FailedCall(error = (cause as Error).message);
    } finally {
      this.#open.delete(response);
      this.calls.push({ member, kind, startMs, endMs: Date.now(), error });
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

/** Objects of Kubernetes' size, written at a steady 4 MB/s, and the waits that a cluster of that size needs. */
import { randomBytes } from "node:crypto";
import { until, within } from "../../harness/until.ts";
import { bytes, Client } from "../../processes/client.ts";
import { check } from "../context.ts";
import type { Server } from "../server.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";

export const VALUE_SIZE = 10_000;
export const PREFIX = "/registry/";
const PUTS_PER_TXN = 100;
const LOADERS = 4;
const WRITES_PER_SECOND = 400;
/** Writes are skipped while this many are pending, so that a stalled cluster costs limited memory. */
const WRITES_PENDING_MAX = 4000;
/** The time limit for a step that only prepares or verifies. */
export const STEP_MS_MAX = 120_000;
const POLL_MS = 250;

function keyOf(number: number): Uint8Array {
  return bytes(`${PREFIX}${String(number).padStart(6, "0")}`);
}

/** Writes `keyCount` keys, a multiple of 100. */
export async function load(server: Server, keyCount: number): Promise<void> {
  const value = randomBytes(VALUE_SIZE);
  let next = 0;
  const work = async (): Promise<void> => {
    const client = await Client.open(server.port);
    while (next < keyCount) {
      const success = Array.from({ length: PUTS_PER_TXN }, () => ({
        request: { case: "requestPut" as const, value: { key: keyOf(next++), value } },
      }));
      // A busy machine may cost an election. Writing the same values again changes nothing that is checked.
      await retry("a transaction of the initial load", STEP_MS_MAX, () => client.call(KV.method.txn, { success }));
    }
    client.close();
  };
  await Promise.all(Array.from({ length: LOADERS }, work));
}

export async function compareHashes(members: readonly Server[]): Promise<void> {
  const clients = await Promise.all(members.map(({ port }) => Client.open(port)));
  const read = () => clients[0]!.call(KV.method.range, { key: keyOf(0) });
  const { revision } = (await retry("the last read", STEP_MS_MAX, read)).header!;
  const hashes = await Promise.all(clients.map(async (client) => {
    const hashKv = () => client.call(Maintenance.method.hashKV, { revision });
    return (await retry("HashKV", STEP_MS_MAX, hashKv)).hash;
  }));
  for (const client of clients) client.close();
  check(new Set(hashes).size === 1, `the members' hashes at revision ${revision} differ: ${hashes.join(", ")}`);
}

/** Overwrites the keys in turn at a fixed rate, whatever the latency. */
export class SteadyWriter {
  acknowledgedCount = 0;
  /** The highest revision that was acknowledged. */
  revision = 0n;
  readonly #client: Client;
  readonly #keyCount: number;
  readonly #value = randomBytes(VALUE_SIZE);
  readonly #startMs = performance.now();
  readonly #timer = setInterval(() => this.#writeDue(), 10);
  #dueCount = 0;
  #pendingCount = 0;
  #failedCount = 0;

  constructor(client: Client, keyCount: number) {
    this.#keyCount = keyCount;
    this.#client = client;
  }

  /** Returns a summary. */
  stop(): string {
    clearInterval(this.#timer);
    this.#client.close();
    return `${this.acknowledgedCount} of ${this.#dueCount} writes acknowledged, ${this.#failedCount} failed`;
  }

  #writeDue(): void {
    const dueCount = (performance.now() - this.#startMs) / 1000 * WRITES_PER_SECOND;
    for (; this.#dueCount < dueCount; this.#dueCount++) {
      if (this.#pendingCount >= WRITES_PENDING_MAX) continue;
      this.#pendingCount++;
      this.#client.call(KV.method.put, { key: keyOf(this.#dueCount % this.#keyCount), value: this.#value }).then(
        ({ header }) => {
          this.acknowledgedCount++;
          if (header!.revision > this.revision) this.revision = header!.revision;
        },
        () => this.#failedCount++,
      ).finally(() => this.#pendingCount--);
    }
  }
}

/** Repeats a request until it succeeds. Throws after `timeoutMs`, even if an attempt is still pending. */
export async function retry<T>(what: string, timeoutMs: number, request: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + timeoutMs;
  const attempt = async () => ({ result: await within(endMs - performance.now(), request()) });
  return (await until(attempt, what, { timeoutMs, pollMs: POLL_MS, retriesErrors: true })).result;
}

export async function timed(work: () => Promise<void>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

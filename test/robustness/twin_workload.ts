/** A random workload of well-behaved clients near the limits of a server's flags, as steps that any server can be given. */
import { fromBinary } from "@bufbuild/protobuf";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { until } from "../harness/until.ts";
import { bytes, Client, encode, pathOf } from "../processes/client.ts";
import { check, type Random } from "./context.ts";
import type { Server } from "./server.ts";

/** Bytes of a row beside its value. */
const ROW_SIZE = 70;
/** The share of the quota that is written between two compactions. */
const HISTORY_SHARE = 0.1;
const ALL = { key: bytes("/"), rangeEnd: bytes("0") };

export interface Plan {
  readonly quotaSize: number;
  readonly requestSizeMax: number;
  readonly txnOperationsMax: number;
  readonly valueSize: number;
  readonly keyCount: number;
  /** The approximate maximum of retained data. */
  readonly peakSize: number;
}

export function choosePlan(random: Random): Plan {
  const quotaSize = (48 + random.below(48)) * 1e6;
  const [requestSizeMax, txnOperationsMax] = random.below(2) === 0 ? [1.5 * 2 ** 20, 128] : [100 * 2 ** 20, 100_000];
  const valueSize = [200, 900, 3000, 50_000, 1_000_000][random.below(5)]!;
  // etcd's quota counts its pages, which take up to one and a half times the data.
  const keyCount = Math.floor(quotaSize * (0.35 + 0.15 * random.next()) / (valueSize + ROW_SIZE));
  const peakSize = keyCount * (valueSize + ROW_SIZE) + HISTORY_SHARE * quotaSize;
  return { quotaSize, requestSizeMax, txnOperationsMax, valueSize, keyCount, peakSize };
}

/**
 * One server under the workload. Each step rejects if a request is not served, and otherwise returns what its clients
 * saw.
 */
export class Workload {
  readonly #plan: Plan;
  readonly #server: Server;
  readonly #value: Uint8Array;
  /** Keys that a step updates. */
  readonly #count: number;
  #client!: Client;
  #nextKey = 0;
  #leaseCount = 0n;

  constructor(plan: Plan, server: Server) {
    this.#plan = plan;
    this.#server = server;
    this.#value = new Uint8Array(plan.valueSize).fill(118);
    this.#count = Math.floor(HISTORY_SHARE * plan.quotaSize / (plan.valueSize + ROW_SIZE));
  }

  readonly steps: Readonly<Record<string, () => Promise<unknown>>> = {
    "largest transactions": () => this.#transactions(this.#count),
    "parallel puts with prev_kv": async () => {
      const put = () => this.#client.call(KV.method.put, { ...this.#put(), prevKv: true });
      const responses = await Promise.all(Array.from({ length: Math.min(this.#count, 3000) }, put));
      return responses.filter(({ prevKv }) => prevKv?.value.length === this.#value.length).length;
    },
    "parallel lists": async () => {
      const list = async () => (await this.#client.call(KV.method.range, { ...ALL, limit: BigInt(this.#count) })).kvs;
      return (await Promise.all(Array.from({ length: 16 }, async () => (await list()).length))).join();
    },
    "watchers beside writes": () => this.#watchers(20_000),
    "a JSON watcher that pauses": () => this.#pausedWatcher(),
    "leases": async () => {
      const grant = () => this.#client.call(Lease.method.leaseGrant, { ID: ++this.#leaseCount, TTL: 3600n });
      const leases = await Promise.all(Array.from({ length: 2000 }, grant));
      await Promise.all(leases.map(({ ID }) => this.#client.call(Lease.method.leaseRevoke, { ID })));
    },
    "a kill, and writes at once": () => this.#restart("SIGKILL"),
    "a stop, and writes at once": () => this.#restart("SIGTERM"),
    "a defragmentation": async () => void await this.#client.call(Maintenance.method.defragment, {}),
  };

  async start(): Promise<void> {
    await this.#server.start();
    this.#client = await Client.open(this.#server.port);
    await this.#transactions(this.#plan.keyCount);
  }

  /** Runs a step, and then compacts its history. */
  async run(name: string): Promise<string> {
    const seen = await this.steps[name]!();
    const { header } = await this.#client.call(KV.method.put, { key: bytes("step"), value: bytes(name) });
    await this.#client.call(KV.method.compact, { revision: header!.revision, physical: true });
    const { count } = await this.#client.call(KV.method.range, { ...ALL, countOnly: true });
    return `${seen}; revision ${header!.revision}, ${count} keys`;
  }

  close(): void {
    this.#client?.close();
  }

  #put(): { key: Uint8Array; value: Uint8Array } {
    return { key: bytes(`/key/${this.#nextKey++ % this.#plan.keyCount}`), value: this.#value };
  }

  async #transactions(count: number): Promise<void> {
    const { txnOperationsMax, requestSizeMax, valueSize } = this.#plan;
    const sizeMax = Math.min(0.95 * requestSizeMax, HISTORY_SHARE * this.#plan.quotaSize);
    const lengthMax = Math.min(txnOperationsMax, Math.floor(sizeMax / (valueSize + ROW_SIZE)));
    for (let left = count; left > 0; left -= lengthMax) {
      const put = () => ({ request: { case: "requestPut" as const, value: this.#put() } });
      await this.#client.call(KV.method.txn, { success: Array.from({ length: Math.min(left, lengthMax) }, put) });
    }
  }

  async #restart(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    this.close();
    await this.#server.stop(signal);
    await this.#server.start();
    this.#client = await Client.open(this.#server.port);
    await this.#transactions(this.#count);
  }

  /**
   * The watchers use the connection that writes. One watches every key, and the others watch keys that do not change.
   */
  async #watchers(count: number): Promise<number> {
    const method = Watch.method.watch;
    const stream = this.#client.connection.open(pathOf(method));
    let createdCount = 0;
    let eventCount = 0;
    let reason = "";
    stream.onMessage = (message) => {
      const { created, canceled, cancelReason, events } = fromBinary(method.output, message);
      if (canceled) reason = `a watcher was canceled: ${cancelReason}`;
      createdCount += Number(created);
      eventCount += events.length;
    };
    void stream.done.then(({ message }) => reason = `the stream ended: ${message}`);
    for (let i = 0; i < count; i++) {
      const value = i === 0 ? ALL : { key: bytes(`idle/${i}`) };
      stream.sendMessage(encode(method.input, { requestUnion: { case: "createRequest", value } }));
    }
    await until(() => createdCount === count || reason !== "", "the watchers are created");
    await this.#transactions(this.#count);
    await until(() => eventCount >= this.#count || reason !== "", "the events arrive");
    check(reason === "", reason);
    stream.reset(8);
    return eventCount;
  }

  async #pausedWatcher(): Promise<number> {
    const body = JSON.stringify({ create_request: { key: btoa("/"), range_end: btoa("0") } });
    const response = await fetch(`${this.#server.url}/v3/watch`, { method: "POST", body });
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    await reader.read();
    await this.#transactions(this.#count);
    let eventCount = 0;
    for (let rest = ""; eventCount < this.#count;) {
      const { value } = await reader.read();
      check(value !== undefined, `the watch ended after ${eventCount} of ${this.#count} events`);
      const lines = value.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop()!;
      for (const line of lines) eventCount += JSON.parse(line).result.events?.length ?? 0;
    }
    await reader.cancel();
    return eventCount;
  }
}

/**
 * Large operations on one member with aged data: values of 2 KB, each written twice in random order. test/interop/bulk sends and
 * times them. Each row starts a member of its own, so the second client of bulk-beside adds nothing to the CPU times of the others.
 *
 * The rows run 23 operations on 100,000 values, or as many as `--bulk-keys` says. A round takes two to three minutes.
 * CPU time that the member spends after an operation's response is not counted for that operation.
 *
 *   bulk         the wall time and CPU time of each operation
 *   bulk-beside  the p99 latency of another client's gets, one every 2 ms, and the peak memory
 *   bulk-growth  the cost with all keys, divided by the cost with a tenth of them
 *   bulk-hash    HashKV, a compaction and the request for its hash, with 1 GB of history
 */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { delay } from "../harness/until.ts";
import type { Server } from "../interop/process.ts";
import { programPath } from "../interop/tools.ts";
import { bytes } from "../processes/client.ts";
import { atMost, bound, type FigureDefinition, type Group, latency, type Row, type Scale } from "./definitions.ts";
import { cpuMicroseconds, type Figures, LOAD_TIMEOUT_MS, memory } from "./measure.ts";

/** The operations run in this order. All but the restarts have these names in test/interop/bulk. */
const OPERATIONS = {
  "load": "load, 100 keys a txn",
  "list-fresh": "list before restart",
  "restart": "stop and start",
  "list-500": "list by 500",
  "list-10000": "list by 10,000",
  "list": "list, one response",
  "list-old": "list an old revision",
  "list-keys": "list, keys only",
  "list-groups": "200 lists of a group",
  "gets": "20,000 random gets",
  "newest": "newest 10 keys",
  "watch": "watch the history",
  "watch-previous": "watch with prev_kv",
  "hash": "HashKV",
  "snapshot": "snapshot",
  "compact": "compact half",
  "defragment": "defragment",
  "large-puts": "200 puts of 1 MB",
  "large-gets": "400 gets of 1 MB",
  "load-leased": "load 32 B, leased",
  "revoke": "revoke their lease",
  "delete": "delete the prefix",
  "kill": "kill -9 and start",
};
const NAMES = Object.keys(OPERATIONS);
const RESTARTS: Record<string, "SIGTERM" | "SIGKILL"> = { restart: "SIGTERM", kill: "SIGKILL" };

/** A member computes its hash while it compacts. The leader's comparison then requests the hash of that revision. */
const HASH_OPERATIONS = {
  "hash": "HashKV, all values",
  "compact": "compact and hash",
  "hash-compacted": "request that hash",
};
/** At full scale, this multiple of the keys makes a history of 1 GB. */
const HASH_KEYS_FACTOR = 2.5;
const GET_INTERVAL_MS = 2;

export const BULK_ROWS: Row[] = [
  {
    name: "bulk",
    title: "large operations on aged values of 2 KB",
    figures: figuresOf(OPERATIONS, (name) => ({
      wall: latency("wall", atMost(1)),
      cpu: latency("CPU", atMost(name === "hash" ? 1 : 0.6)),
    })),
  },
  {
    name: "bulk-beside",
    title: "large operations: another client's gets, and memory",
    figures: {
      ...figuresOf(OPERATIONS, (name) => ({
        ...!(name in RESTARTS) && { p99: latency("p99", atMost(1)) },
        peak: { title: "peak", unit: "MB", digits: 0 },
      })),
      peak: { title: "peak of all operations", unit: "MB", digits: 0, bar: atMost(1) },
    },
  },
  {
    name: "bulk-growth",
    title: "large operations: the cost of ten times the keys",
    figures: figuresOf(OPERATIONS, () => ({
      wall: { title: "wall", unit: "x", digits: 1, bar: bound(12) },
      cpu: { title: "CPU", unit: "x", digits: 1, bar: bound(12) },
    })),
  },
  {
    name: "bulk-hash",
    title: "the hash comparison after a compaction of 1 GB",
    figures: figuresOf(HASH_OPERATIONS, () => ({ wall: latency("wall"), cpu: latency("CPU") })),
  },
];

export const BULK_GROUPS: Group[] = [
  groupOf("bulk", (server, scale) => runAll(server, scale, NAMES)),
  groupOf("bulk-beside", async (server, scale) => {
    const figures = await runAll(server, scale, NAMES, (operation) => withGets(server, operation));
    return { ...figures, peak: Math.max(...NAMES.map((name) => figures[`${name}.peak`])) };
  }),
  { ...groupOf("bulk-growth", growth), isOursAlone: true },
  groupOf(
    "bulk-hash",
    (server, scale) =>
      runAll(server, scaled(scale, HASH_KEYS_FACTOR), ["load", "restart", ...Object.keys(HASH_OPERATIONS)]),
  ),
];

/** Defines the measurements of each operation, under the names OPERATION.FIGURE. */
function figuresOf(titles: Record<string, string>, define: (name: string) => Row["figures"]): Row["figures"] {
  const figures: Record<string, FigureDefinition> = {};
  for (const [name, title] of Object.entries(titles)) {
    for (const [figure, definition] of Object.entries(define(name))) {
      figures[`${name}.${figure}`] = { ...definition, title: `${title}: ${definition.title}` };
    }
  }
  return figures;
}

function groupOf(row: string, measure: (server: Server, scale: Scale) => Promise<Figures>): Group {
  return {
    rows: [row],
    once: false,
    needs: ["bulk"],
    flags: async () => [`--quota-backend-bytes=${8 * 2 ** 30}`],
    run: async (server, scale) => ({ [row]: await measure(server, scale) }),
  };
}

function scaled(scale: Scale, factor: number): Scale {
  return { ...scale, bulkKeys: Math.ceil(scale.bulkKeys * factor) };
}

async function growth(server: Server, scale: Scale): Promise<Figures> {
  const tenth = await runAll(server, scaled(scale, 0.1), NAMES);
  await server.stop("SIGKILL");
  server.wipe();
  await server.start();
  const whole = await runAll(server, scale, NAMES);
  return Object.fromEntries(Object.keys(whole).map((name) => [name, whole[name] / tenth[name]]));
}

/** Runs the operations in order. `observe` wraps each one except the restarts, and may add measurements. */
async function runAll(
  server: Server,
  { bulkKeys, bulkPauseMs }: Scale,
  names: readonly string[],
  observe = (operation: () => Promise<Figures>) => operation(),
): Promise<Figures> {
  const figures: Figures = {};
  let load = await startLoad(server, bulkKeys);
  try {
    for (const name of names) {
      server.resetMemoryPeak();
      let result: Figures;
      if (name in RESTARTS) {
        await load.stop();
        result = await restart(server, RESTARTS[name]);
        load = await startLoad(server, bulkKeys);
      } else {
        result = await observe(() => load.run(name));
      }
      await delay(bulkPauseMs);
      result.peak = memory(server.pid).peakMegabytes;
      for (const [figure, value] of Object.entries(result)) figures[`${name}.${figure}`] = value;
    }
    return figures;
  } finally {
    await load.stop();
  }
}

/** One process sends all operations between two restarts, so that its heap and its HTTP/2 windows stay warm. */
async function startLoad({ port, pid }: Server, keyCount: number) {
  const child = spawn(programPath("bulk"), [`-port=${port}`, `-pid=${pid}`, `-keys=${keyCount}`], {
    stdio: ["pipe", "pipe", "inherit"],
    timeout: LOAD_TIMEOUT_MS,
  });
  const exited = new Promise((resolve) => child.once("close", resolve));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  if ((await lines.next()).done) throw new Error("the load generator could not connect");
  return {
    async run(name: string): Promise<Figures> {
      child.stdin.write(`${name}\n`);
      const line = await lines.next();
      if (line.done) throw new Error(`the operation ${name} failed or timed out`);
      return JSON.parse(line.value);
    },
    async stop(): Promise<void> {
      child.kill();
      await exited;
    },
  };
}

/** The wall time includes the stop, but the CPU time is that of the new process alone. */
async function restart(server: Server, signal: "SIGTERM" | "SIGKILL"): Promise<Figures> {
  const startMs = performance.now();
  await server.restart(signal);
  return { wall: performance.now() - startMs, cpu: cpuMicroseconds(server.pid) / 1000 };
}

/**
 * Adds the p99 latency of linearizable gets during an operation. They are sent at a fixed rate: a client that waited for each
 * response would count a long stall as a single slow call.
 */
function withGets(server: Server, operation: () => Promise<Figures>): Promise<Figures> {
  return server.withClient(async (client) => {
    const get = async () => {
      const startMs = performance.now();
      await client.call(KV.method.range, { key: bytes("absent") });
      return performance.now() - startMs;
    };
    // The first call completes the connection's handshake, and is not counted.
    await get();
    const running = operation();
    const failure = Promise.withResolvers<never>();
    const gets: Promise<number>[] = [];
    const send = () => {
      gets.push(get());
      gets.at(-1)!.catch(failure.reject);
    };
    send();
    const timer = setInterval(send, GET_INTERVAL_MS);
    const figures = await Promise.race([running, failure.promise]).finally(() => clearInterval(timer));
    const latencies = (await Promise.all(gets)).sort((a, b) => a - b);
    return { ...figures, p99: latencies[Math.floor(0.99 * latencies.length)] };
  }, LOAD_TIMEOUT_MS);
}

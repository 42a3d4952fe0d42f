/** The row of millions of small values behind a cache that holds a sixth of them: memory, and a restart. */
import { join } from "node:path";
import { connect } from "../../src/client/grpc/mod.ts";
import { Server } from "../interop/process.ts";
import { atMost, bound, type Group, type Row, type Scale } from "./definitions.ts";
import { QUOTA_FLAGS } from "./kubernetes_rows.ts";
import { cpuMicroseconds, type Figures, memory, settledMemory } from "./measure.ts";
import { MemoryCgroup } from "./memory_cgroup.ts";

export const SMALL_VALUE_ROWS: Row[] = [{
  name: "small-values",
  title: "3 million keys of 200 to 800 B, cache of 256 MB",
  isOptIn: true,
  figures: {
    loaded: { title: "anonymous memory after the load", unit: "MB", digits: 0, bar: atMost(1) },
    restarted: { title: "the same after a restart", unit: "MB", digits: 0, bar: atMost(1) },
    cpu: { title: "restart after kill -9, CPU time", unit: "s", digits: 2, bar: atMost(0.25) },
    ready: { title: "until a linearizable read", unit: "s", digits: 2 },
    limited: { title: "anonymous, in a 1.5 GB cgroup", unit: "MB", digits: 0, bar: bound(1500) },
  },
}];

const KEYS_PER_TXN = 1000;
const WRITER_COUNT = 4;
const READER_COUNT = 50;
const MEMORY_LIMIT = 1.5e9;
const FLAGS = [...QUOTA_FLAGS, `--max-txn-ops=${KEYS_PER_TXN}`];
const VALUE_BYTES = crypto.getRandomValues(new Uint8Array(65_536));

const keyCountOf = ({ largeKeys }: Scale): number => 3 * largeKeys;
const environment = ({ largeKeys }: Scale) => ({ KEELSON_VALUE_CACHE_BYTES: String(256 * largeKeys) });

export const SMALL_VALUE_GROUPS: Group[] = [{
  rows: ["small-values"],
  once: true,
  environment,
  flags: () => Promise.resolve(FLAGS),
  async run(server, scale) {
    const keyCount = keyCountOf(scale);
    await write(server, keyCount);
    const figures: Figures = { loaded: (await settledMemory(server)).anonymous! };
    await server.stop("SIGKILL");
    const startMs = performance.now();
    await server.start();
    figures.cpu = cpuMicroseconds(server.pid) / 1e6;
    figures.ready = (performance.now() - startMs) / 1000;
    await read(server, keyCount);
    figures.restarted = memory(server.pid).anonymousMegabytes;
    await server.stop("SIGKILL");
    if (server.kind === "subject") figures.limited = await serveInCgroup(server, scale);
    return { "small-values": figures };
  },
}];

/** Starts on the stopped server's data, reads, and overwrites a tenth of the keys. Returns its anonymous memory. */
async function serveInCgroup({ command, dataDirectory, url }: Server, scale: Scale): Promise<number> {
  using cgroup = new MemoryCgroup(MEMORY_LIMIT);
  const directory = join(dataDirectory, "..");
  const clientPort = Number(new URL(url).port);
  const server = new Server({
    kind: "subject",
    command: cgroup.wrap(command, directory),
    directory,
    dataDirectory,
    clientPort,
    peerPort: clientPort + 1,
    flags: FLAGS,
    environment: environment(scale),
  });
  try {
    await server.start();
    await read(server, keyCountOf(scale));
    await write(server, keyCountOf(scale) / 10);
    return memory(server.pid).anonymousMegabytes;
  } finally {
    await server.stop("SIGKILL");
  }
}

async function write(server: Server, keyCount: number): Promise<void> {
  const client = connect(server.endpoint);
  await inParallel(WRITER_COUNT, keyCount / KEYS_PER_TXN, (number) =>
    client.txn().do((operations) => {
      for (let i = number * KEYS_PER_TXN; i < (number + 1) * KEYS_PER_TXN; i++) operations.put(keyOf(i), valueOf(i));
    }).commit()).finally(() => client.close());
}

/** Reads and checks every hundredth key. */
async function read(server: Server, keyCount: number): Promise<void> {
  const client = connect(server.endpoint);
  await inParallel(READER_COUNT, keyCount / 100, async (number) => {
    const key = keyOf(100 * number);
    const entry = await client.get(key);
    if (entry === undefined || Buffer.compare(entry.bytes, valueOf(100 * number)) !== 0) {
      throw new Error(`${key} is wrong`);
    }
  }).finally(() => client.close());
}

async function inParallel(
  workerCount: number,
  count: number,
  work: (number: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  await Promise.all(Array.from({ length: workerCount }, async () => {
    while (next < count) await work(next++);
  }));
}

/** Distinct keys of 32 bytes, in no order. */
function keyOf(index: number): string {
  const hash = Math.imul(index, 0x9e3779b1) >>> 0;
  return `/registry/namespace-${String(hash % 200).padStart(3, "0")}/${hash.toString(16).padStart(8, "0")}`;
}

function valueOf(index: number): Uint8Array {
  const start = index % 60_000;
  return VALUE_BYTES.subarray(start, start + 200 + index % 601);
}

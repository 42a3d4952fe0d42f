/** The first start on a data directory that etcd has used for long. Its file then has its pages in no order. */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { utf8 } from "../../src/base/bytes.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { SimulatedRandom } from "../harness/simulated_disk.ts";
import { etcdCommand, Server } from "../interop/process.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { CACHE_ROOT } from "../runner/mod.ts";
import { atMost, bound, type Group, type Row } from "./definitions.ts";
import { endpointStatus } from "./etcdctl.ts";
import { cpuMicroseconds, type Figures } from "./measure.ts";
import { MEMORY_CGROUP, MemoryCgroup } from "./memory_cgroup.ts";

const FIGURES: Row["figures"] = {
  time: { title: "time to the first read", unit: "s", digits: 2 },
  cpu: { title: "CPU time", unit: "s", digits: 2, bar: atMost(1) },
  read: { title: "bytes read per byte of the file", unit: "", digits: 2, bar: bound(1.5) },
  size: { title: "database file", unit: "MB", digits: 0 },
};

export const TAKEOVER_ROWS: Row[] = [
  { name: "takeover", title: "first start on an aged file of etcd, in the page cache", figures: FIGURES },
  { name: "takeover-limited", title: "the same from the disk, with a quarter of its size as memory", figures: FIGURES },
];

const VALUE_SIZES = [300, 500, 1500, 3000, 4000, 6000, 9000];
const PUTS_PER_TXN = 50;
/** The approximate size of the aged file per key, in bytes. */
const FILE_SIZE_PER_KEY = 7700;
/** After the load there are twice as many updates as keys, with this many compactions. */
const COMPACTION_COUNT = 6;
const MEMORY_LIMIT_MIN = 256 << 20;
const FLAGS = ["--quota-backend-bytes", String(8 * 2 ** 30)];
const TIMEOUT_MS = 3_600_000;

export const TAKEOVER_GROUPS: Group[] = [{
  rows: TAKEOVER_ROWS.map(({ name }) => name),
  once: true,
  requirements: [MEMORY_CGROUP],
  async run(server, { takeoverMegabytes }, wanted) {
    await server.stop();
    const aged = await agedDirectory(server, takeoverMegabytes);
    const figures: Record<string, Figures> = {};
    for (const { name } of TAKEOVER_ROWS) {
      if (wanted(name)) figures[name] = await firstStart(server, aged, name === "takeover-limited");
    }
    return figures;
  },
}];

function like({ kind, port, dataDirectory }: Server, command: string, ...flags: string[]) {
  const ports = { clientPort: port, peerPort: port + 1, advertisedPort: 2379 };
  const directory = dirname(dataDirectory);
  return { kind, command, directory, ...ports, flags: [...FLAGS, ...flags], readyTimeoutMs: TIMEOUT_MS };
}

/** It takes minutes to make, so it is kept. An interrupted run continues at etcd's revision. */
async function agedDirectory(server: Server, megabytes: number): Promise<string> {
  const dataDirectory = join(CACHE_ROOT, "bench", `aged-${megabytes}`);
  const donePath = `${dataDirectory}.done`;
  if (existsSync(donePath) && existsSync(dataDirectory)) return dataDirectory;
  mkdirSync(dataDirectory, { recursive: true, mode: 0o700 });
  const flags = ["--unsafe-no-fsync", "--snapshot-count", "50", "--snapshot-catchup-entries", "10", "--max-wals", "1"];
  const etcd = new Server({ ...like(server, etcdCommand(), ...flags), kind: "etcd", dataDirectory });
  const loadCount = Math.ceil(megabytes * 1e6 / FILE_SIZE_PER_KEY / PUTS_PER_TXN);
  const keyCount = loadCount * PUTS_PER_TXN;
  const interval = Math.ceil(2 * loadCount / COMPACTION_COUNT);
  const values = VALUE_SIZES.map((size) => new Uint8Array(size).fill(0x76));
  try {
    await etcd.start();
    const doneCount = (await endpointStatus(etcd)).header.revision - 1;
    await etcd.withClient(async (client) => {
      for (let count = doneCount; count < 3 * loadCount; count++) {
        const random = new SimulatedRandom(count + 1);
        const idOf = (_: unknown, i: number) => count < loadCount ? count * PUTS_PER_TXN + i : random.below(keyCount);
        const success = [...new Set(Array.from({ length: PUTS_PER_TXN }, idOf))].map((id) => {
          const key = utf8(`/registry/pods/namespace-${id % 100}/pod-${id}`);
          return {
            request: { case: "requestPut" as const, value: { key, value: values[random.below(values.length)] } },
          };
        });
        await client.call(KV.method.txn, { success });
        if (count <= loadCount || (count - loadCount) % interval > 0) continue;
        await client.call(KV.method.compact, { revision: BigInt(count - interval), physical: true });
      }
    }, TIMEOUT_MS);
  } finally {
    await etcd.stop();
  }
  writeFileSync(donePath, "");
  return dataDirectory;
}

/** Without a limit, it counts what the process reads. With one, it counts what the kernel reads from the disk for it. */
async function firstStart(server: Server, aged: string, isLimited: boolean): Promise<Figures> {
  const { dataDirectory } = server;
  const path = join(dataDirectory, "member", "snap", "db");
  rmSync(dataDirectory, { recursive: true, force: true });
  cpSync(aged, dataDirectory, { recursive: true });
  await executeOrThrow("sync", ["--file-system", path], { timeoutMs: TIMEOUT_MS });
  // The first drops the file from the page cache, and the second loads it.
  await executeOrThrow("dd", [`if=${path}`, ...isLimited ? ["iflag=nocache", "count=0"] : ["of=/dev/null", "bs=1M"]]);
  const { size } = statSync(path);
  using cgroup = isLimited ? new MemoryCgroup(Math.max(MEMORY_LIMIT_MIN, Math.floor(size / 4))) : undefined;
  const command = cgroup?.wrap(server.command, dirname(dataDirectory)) ?? server.command;
  const member = new Server({ ...like(server, command), dataDirectory });
  const startMs = performance.now();
  try {
    await member.start();
    const time = (performance.now() - startMs) / 1000;
    const io = readFileSync(`/proc/${member.pid}/io`, "utf8");
    const readSize = Number((isLimited ? /^read_bytes: (\d+)/m : /^rchar: (\d+)/m).exec(io)![1]);
    // etcd maps its file, which `rchar` does not count.
    const read = isLimited || server.kind !== "etcd" ? readSize / size : NaN;
    return { time, cpu: cpuMicroseconds(member.pid) / 1e6, read, size: size / 1e6 };
  } finally {
    await member.stop("SIGKILL");
  }
}

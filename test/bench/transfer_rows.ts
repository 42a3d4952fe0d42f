/**
 * The CPU time and peak memory of moving many bytes to clients. With ETCD_FRONT_THREADS=3 they show what front threads add.
 */
import { join } from "node:path";
import type { Server } from "../interop/process.ts";
import { atMost, type Group, type Row } from "./definitions.ts";
import { etcdctl } from "./etcdctl.ts";
import { cpuMicroseconds, type Figures, load, memory } from "./measure.ts";

interface Transfer {
  readonly title: string;
  /** It calls `begin` when its preparations are over. */
  run(server: Server, begin: () => void): Promise<void>;
}

const STORE = ["--keys=sequential", "--key-space-size=10000", "--prefix=stored/"];

const TRANSFERS: Record<string, Transfer> = {
  "transfer-large-events": { title: "4 events of 1 MB, 300 watchers", run: events(1e6, 2, 300) },
  "transfer-medium-events": { title: "10 events of 60 KB, 1,000 watchers", run: events(60_000, 5, 1000) },
  "transfer-small-events": { title: "500 events of 200 B, 200 watchers", run: events(200, 250, 200) },
  "transfer-lists": {
    title: "20 lists of 50 MB",
    async run(server, begin) {
      await fill(server, begin);
      await load(server, "list", [...STORE, "--clients=2", "--conns=2", "--total=20"]);
    },
  },
  "transfer-snapshots": {
    title: "5 snapshots of 50 MB",
    async run(server, begin) {
      await fill(server, begin);
      for (let i = 0; i < 5; i++) {
        await etcdctl(server, ["snapshot", "save", join(server.dataDirectory, "..", "saved")]);
      }
    },
  },
};

export const TRANSFER_ROWS: Row[] = Object.entries(TRANSFERS).map(([name, { title }]) => ({
  name,
  title,
  figures: {
    cpu: { title: "server CPU", unit: "ms", digits: 0, bar: atMost(1) },
    peak: { title: "peak memory", unit: "MB", digits: 0 },
  },
}));

export const TRANSFER_GROUPS: Group[] = Object.entries(TRANSFERS).map(([name, { run }]) => ({
  rows: [name],
  once: false,
  async run(server): Promise<Record<string, Figures>> {
    let before = 0;
    await run(server, () => before = cpuMicroseconds(server.pid));
    return { [name]: { cpu: (cpuMicroseconds(server.pid) - before) / 1000, peak: memory(server.pid).peakMegabytes } };
  },
}));

/** Puts one key for two seconds. Each watcher has its own connection. */
function events(valueSize: number, rate: number, watcherCount: number): Transfer["run"] {
  return async (server, begin) => {
    const watchers = [`--streams=${watcherCount}`, "--watchers=1", "--keys=1"];
    const puts = [`--val-size=${valueSize}`, `--rate=${rate}`, "--duration=2s"];
    const { extra = 0 } = await load(server, "watch", [...watchers, ...puts], begin);
    if (extra > 0) throw new Error(`${extra} events were not delivered`);
  };
}

async function fill(server: Server, begin: () => void): Promise<void> {
  await load(server, "put", [...STORE, "--val-size=5000", "--total=10000"]);
  begin();
}

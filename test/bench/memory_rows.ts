/** The rows about memory: what a member holds at most under loads of a small machine. */
import { delay } from "../harness/until.ts";
import type { Server } from "../interop/process.ts";
import { atMost, type Group, type Row } from "./definitions.ts";
import { compact } from "./etcdctl.ts";
import { benchmark, type Figures, load, memory } from "./measure.ts";

const peak = (most: number) => ({ title: "peak of RSS", unit: "MB", digits: 0, bar: atMost(most) });

export const MEMORY_ROWS: Row[] = [
  { name: "memory-start", title: "just started", figures: { peak: { title: "peak of RSS", unit: "MB", digits: 0 } } },
  { name: "memory-put", title: "40,000 puts on 10,000 keys, 100 clients", figures: { peak: peak(1.5) } },
  { name: "memory-values", title: "60,000 puts of 4 KB on 100 keys, 100 clients", figures: { peak: peak(2) } },
  {
    name: "memory-returned",
    title: "the same, compacted and idle for 30 s",
    figures: { anonymous: { title: "RssAnon", unit: "MB", digits: 0 } },
  },
];

const CLIENTS = ["--clients", "100", "--conns", "10"];

export const MEMORY_GROUPS: Group[] = [
  {
    rows: ["memory-start", "memory-put"],
    once: false,
    async run(server) {
      const start = peakOf(server);
      const shape = ["--val-size", "256", "--key-space-size", "10000", "--total", "40000"];
      await benchmark(server, [...CLIENTS, "put", ...shape]);
      return { "memory-start": start, "memory-put": peakOf(server) };
    },
  },
  {
    rows: ["memory-values", "memory-returned"],
    once: false,
    async run(server, scale, wanted) {
      await load(server, "put", [...CLIENTS, "--val-size", "4096", "--key-space-size", "100", "--total", "60000"]);
      const figures = { "memory-values": peakOf(server) };
      if (!wanted("memory-returned")) return figures;
      await compact(server);
      await delay(scale.idleSeconds * 1000);
      return { ...figures, "memory-returned": { anonymous: memory(server.pid).anonymousMegabytes } };
    },
  },
];

function peakOf(server: Server): Figures {
  return { peak: memory(server.pid).peakMegabytes };
}

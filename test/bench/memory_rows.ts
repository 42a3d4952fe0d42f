/** The rows about memory: what a member holds at most under loads of a small machine. */
import { connect } from "../../src/client/grpc/mod.ts";
import { delay } from "../harness/until.ts";
import type { Server } from "../interop/process.ts";
import { atMost, type Group, type Row } from "./definitions.ts";
import { compact } from "./etcdctl.ts";
import { benchmark, type Figures, load, memory, settledMemory } from "./measure.ts";

const peak = (most: number) => ({ title: "peak of RSS", unit: "MB", digits: 0, bar: atMost(most) });

export const MEMORY_ROWS: Row[] = [
  { name: "memory-start", title: "just started", figures: { peak: { title: "peak of RSS", unit: "MB", digits: 0 } } },
  { name: "memory-put", title: "40,000 puts on 10,000 keys, 100 clients", figures: { peak: peak(1.5) } },
  {
    name: "memory-watches",
    title: "11,000 watches on 1,000 connections",
    figures: { peak: peak(2) },
  },
  { name: "memory-values", title: "60,000 puts of 4 KB on 100 keys, 100 clients", figures: { peak: peak(2) } },
  {
    name: "memory-compacted",
    title: "the same after a compaction",
    figures: { rss: { title: "RSS", unit: "MB", digits: 0, bar: atMost(1) } },
  },
  {
    name: "memory-returned",
    title: "the same after 30 idle seconds",
    figures: { anonymous: { title: "RssAnon", unit: "MB", digits: 0 } },
  },
  { name: "memory-watchers", title: "100,000 watchers on 10 streams", figures: { peak: peak(1) } },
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
    rows: ["memory-watches"],
    once: false,
    async run(server) {
      const clients = Array.from({ length: 1000 }, () => connect(server.endpoint));
      const watches = clients.map((client) => client.watch("watched/"));
      for (let i = 0; i < 10_000; i++) watches.push(clients[0]!.watch(`watched/${i}`));
      for (const { begun } of watches) await begun;
      for (const client of clients) client.close();
      return { "memory-watches": peakOf(server) };
    },
  },
  {
    rows: ["memory-values", "memory-compacted", "memory-returned"],
    once: false,
    async run(server, scale, wanted) {
      await load(server, "put", [...CLIENTS, "--val-size", "4096", "--key-space-size", "100", "--total", "60000"]);
      const values = peakOf(server);
      await compact(server);
      const figures = { "memory-values": values, "memory-compacted": await settledMemory(server) };
      if (!wanted("memory-returned")) return figures;
      await delay(scale.idleSeconds * 1000);
      return { ...figures, "memory-returned": { anonymous: memory(server.pid).anonymousMegabytes } };
    },
  },
  {
    rows: ["memory-watchers"],
    once: false,
    async run(server) {
      await load(server, "watch", ["--streams", "10", "--watchers", "10000", "--rate", "1", "--duration", "1s"]);
      return { "memory-watchers": peakOf(server) };
    },
  },
];

function peakOf(server: Server): Figures {
  return { peak: memory(server.pid).peakMegabytes };
}

/** The rows of a member under load: how each load is made and what it has to reach. */
import type { Server } from "../interop/process.ts";
import {
  atLeast,
  atMost,
  bound,
  cpu,
  type Group,
  latency,
  mainThread,
  type Row,
  type Scale,
  throughput,
} from "./definitions.ts";
import { benchmark, cpuMicroseconds, type Figures, load, withCpu } from "./measure.ts";

export const MEMBER_ROWS: Row[] = [
  {
    name: "put",
    title: "put, 256 B, 100 clients on 10 connections",
    figures: {
      throughput: throughput(atLeast(1.7)),
      cpu: cpu(atMost(0.45)),
      main: mainThread,
      p99: latency("p99", atMost(1)),
    },
  },
  {
    name: "put-fresh",
    title: "the first 10,000 of them after a start",
    figures: { throughput: throughput(), cpu: cpu(atMost(0.45)), p99: latency("p99") },
  },
  {
    name: "put-one",
    title: "put, 1 client",
    figures: { p50: latency("p50", atMost(1)), p99: latency("p99"), cpu: cpu() },
  },
  {
    name: "range",
    title: "linearizable range of one key, 100 clients",
    figures: { throughput: throughput(atLeast(1.8)), cpu: cpu(atMost(0.35)), main: mainThread, p99: latency("p99") },
  },
  {
    name: "txn",
    title: "txn (compare and put), 100 clients",
    figures: { throughput: throughput(atLeast(1.7)), cpu: cpu(), p99: latency("p99") },
  },
  {
    name: "watch",
    title: "10 streams of 1,000 watchers on 100 keys, 200 puts/s",
    figures: {
      p99: latency("delivery p99", atMost(1)),
      p50: latency("delivery p50"),
      efficiency: { title: "events per server CPU second", unit: "", digits: 0, bar: atLeast(1.5) },
    },
  },
  {
    name: "lists",
    title: "10 lists of 5 MB and a watch on one connection",
    figures: {
      max: { ...latency("put to event, longest", bound(150)), isWorst: true },
      p99: latency("put to event, p99", atMost(1)),
      p50: latency("put to event, p50"),
      lists: { title: "lists", unit: "/s", digits: 0 },
    },
  },
];

const CLIENTS = ["--clients", "100", "--conns", "10"];
const VALUE_SIZE = 256;
/** The number of distinct keys. The tool's default is a single key. */
const KEY_SPACE = 100_000;

export const MEMBER_GROUPS: Group[] = [
  {
    rows: ["put", "put-fresh", "put-one", "range", "txn"],
    once: false,
    async run(server, scale, wanted) {
      const figures: Record<string, Figures> = {};
      const shape = ["--val-size", String(VALUE_SIZE), "--key-space-size", String(KEY_SPACE)];
      const total = ["--total", String(scale.putTotal)];
      const half = scale.warmUpTotal / 2;
      const warmUp = () => benchmark(server, [...CLIENTS, "put", ...shape, "--total", String(half)]);
      figures["put-fresh"] = await withCpu(server, half, warmUp);
      await warmUp();
      if (wanted("put")) {
        figures["put"] = await withCpu(
          server,
          scale.putTotal,
          () => benchmark(server, [...CLIENTS, "put", ...shape, ...total]),
        );
      }
      if (wanted("put-one")) {
        const single = ["--clients", "1", "--conns", "1", "put", ...shape, "--total", String(scale.singleTotal)];
        figures["put-one"] = await withCpu(server, scale.singleTotal, () => benchmark(server, single));
      }
      if (wanted("range")) {
        // The tool's keys are random bytes, so this writes a key with a known name.
        await load(server, "put", [
          "--clients",
          "1",
          "--conns",
          "1",
          "--total",
          "1",
          "--keys",
          "sequential",
          "--key-size",
          "8",
        ]);
        const range = [...CLIENTS, "range", "00000000", "--consistency", "l", "--total", String(scale.rangeTotal)];
        figures["range"] = await withCpu(server, scale.rangeTotal, () => benchmark(server, range));
      }
      if (wanted("txn")) {
        figures["txn"] = await withCpu(server, scale.putTotal, async () => {
          const r = await load(server, "txn", [...CLIENTS, ...shape, ...total]);
          return { throughput: r.perSecond, p99: r.p99Ms };
        });
      }
      return figures;
    },
  },
  {
    rows: ["watch"],
    once: false,
    run: async (server, scale) => ({ watch: await watchDelivery(server, scale) }),
  },
  {
    rows: ["lists"],
    once: false,
    async run(server, scale) {
      const r = await load(server, "lists", ["--duration", `${scale.largeRangeSeconds}s`]);
      return { lists: { max: r.maxMs, p99: r.p99Ms, p50: r.p50Ms, lists: (r.extra ?? 0) / r.seconds } };
    },
  },
];

async function watchDelivery(server: Server, scale: Scale): Promise<Figures> {
  const cpuSeconds = () => cpuMicroseconds(server.pid) / 1e6;
  let before = 0;
  const r = await load(server, "watch", ["--rate", "200", "--duration", `${scale.watchSeconds}s`], () => {
    before = cpuSeconds();
  });
  if (r.extra !== undefined && r.extra > 0) throw new Error(`${r.extra} events were not delivered`);
  return { p99: r.p99Ms, p50: r.p50Ms, efficiency: r.count / (cpuSeconds() - before) };
}

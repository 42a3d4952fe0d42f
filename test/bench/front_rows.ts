/**
 * The core thread's own CPU time with two front threads. Its inverse is what a member can serve on a large machine.
 * etcd has no such thread, so these rows have Keelson alone, with and without fronts.
 *
 * The table was measured with values of 256 bytes and 512 calls in flight, or 1,000 watchers, on two shared AMD EPYC
 * cores. The ceiling is the ratio of the two times. These few, busy connections gain least; thread_rows.ts has many.
 *
 *     request        light-*    fronts-*   share of the process   ceiling
 *     get            2.5 µs     1.8 µs     52%                    1.4
 *     get over TLS   2.7 µs     1.8 µs     51%                    1.5
 *     put            7.6 µs     6.5 µs     62%                    1.2
 *     put over TLS   7.8 µs     6.3 µs     63%                    1.2
 *     watch event    0.30 µs    0.26 µs    46%                    1.1
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import process from "node:process";
import type { Server } from "../interop/process.ts";
import {
  bound,
  cpu,
  type FigureDefinition,
  type Group,
  latency,
  mainThread,
  type Row,
  throughput,
} from "./definitions.ts";
import { callLightly, type LightTarget, watchLightly } from "./light_client.ts";
import { benchmark, type Figures, withCpu } from "./measure.ts";

const WATCHERS = 1000;
/** The goal for the core thread's CPU time per operation, in microseconds. */
const WORKS = { "get": 2.5, "get-tls": 2.5, "put": 6.5, "put-tls": 6.5, "event": 0.3 };

const percent = (title: string): FigureDefinition => ({ title, unit: "%", digits: 0 });

export const FRONT_ROWS: Row[] = [
  ...Object.entries(WORKS).flatMap(([work, most]) => [
    lightRow(`light-${work}`, `${work}, light client, no fronts`, mainThread),
    lightRow(`fronts-${work}`, "the same with 2 fronts", { ...mainThread, title: "its core thread", bar: bound(most) }),
  ]),
  { name: "light-single", title: "get, 1 client, no fronts", figures: { p50: { ...latency("p50"), digits: 3 } } },
  { name: "fronts-single", title: "the same with 2 fronts", figures: { p50: { ...latency("p50"), digits: 3 } } },
  ...["get", "put"].map((work): Row => ({
    name: `fronts-pinned-${work}`,
    title: `${work}, the core thread on a processor of its own`,
    figures: {
      predicted: { ...throughput(), title: "predicted" },
      throughput: throughput(),
      reached: { ...percent("of the prediction"), bar: { kind: "value", least: 80 } },
      coreBusy: percent("the core thread is busy"),
      restBusy: percent("the other processor is"),
    },
  })),
];

function lightRow(name: string, title: string, main: FigureDefinition): Row {
  return { name, title, figures: { main: { ...main, digits: 2 }, cpu: cpu(), throughput: throughput() } };
}

export const FRONT_GROUPS: Group[] = [group("light", 0), group("fronts", 2)];

function group(prefix: string, frontCount: number): Group {
  return {
    rows: FRONT_ROWS.map(({ name }) => name).filter((name) => name.startsWith(prefix)),
    once: false,
    isOursAlone: true,
    flags: (_directory, port) =>
      Promise.resolve([
        ...["--front-threads", String(frontCount), "--auto-tls"],
        ...["--listen-client-urls", `http://127.0.0.1:${port},https://127.0.0.1:${port + 2}`],
      ]),
    async run(server, scale, wanted) {
      const figures: Record<string, Figures> = {};
      const add = async (work: string, measure: () => Promise<Figures>) => {
        const name = `${prefix}-${work}`;
        if (this.rows.includes(name) && wanted(name)) figures[name] = await measure();
      };
      const plain = { port: Number(server.endpoint.split(":")[1]), isTls: false };
      const secure = { port: plain.port + 2, isTls: true };
      for (
        const [work, method, total] of [["put", "Put", 4 * scale.putTotal], [
          "get",
          "Range",
          4 * scale.rangeTotal,
        ]] as const
      ) {
        const calls = (target: LightTarget) => measured(server, total, () => callLightly(target, method, total));
        // A warm-up for the JIT compilers.
        await calls(plain);
        await add(work, () => calls(plain));
        await add(`${work}-tls`, () => calls(secure));
        await add(`pinned-${work}`, () => pinned(server, () => calls(plain)));
      }
      await add("single", () => benchmark(server, ["range", "key00000", "--total", String(scale.singleTotal)]));
      await add("event", async () => {
        const put = await watchLightly(plain, WATCHERS);
        await put(scale.singleTotal);
        return await measured(server, WATCHERS * scale.singleTotal, () => put(scale.singleTotal));
      });
      return figures;
    },
  };
}

/** `rest`: microseconds of all other threads, and of the client. */
async function measured(server: Server, count: number, load: () => Promise<void>): Promise<Figures> {
  const startMs = performance.now();
  const before = process.cpuUsage();
  const figures = await withCpu(server, count, async () => {
    await load();
    return { throughput: 1000 * count / (performance.now() - startMs) };
  });
  const { user, system } = process.cpuUsage(before);
  return { ...figures, rest: figures.cpu - figures.main + (user + system) / count };
}

/**
 * Runs a load twice. The first run predicts the throughput of two cores, if one runs the core thread and the other
 * everything else: the busier core is the limit. The second run pins the threads in that way.
 */
async function pinned({ pid }: Server, load: () => Promise<Figures>): Promise<Figures> {
  const free = await load();
  const predicted = 1e6 / Math.max(free.main, free.rest);
  const allowed = /^Cpus_allowed_list:\s+(.*)/m.exec(readFileSync("/proc/self/status", "utf8"))![1];
  const numbers = allowed.split(/[,-]/);
  const pinAll = (list: string) =>
    [pid, process.pid].forEach((each) => execFileSync("taskset", ["-apc", list, String(each)]));
  pinAll(numbers.at(-1)!);
  execFileSync("taskset", ["-pc", numbers[0], String(pid)]);
  const { throughput, main, rest } = await load().finally(() => pinAll(allowed));
  const [coreBusy, restBusy] = [main, rest].map((microseconds) => microseconds * throughput / 1e4);
  return { predicted, throughput, reached: 100 * throughput / predicted, coreBusy, restBusy };
}

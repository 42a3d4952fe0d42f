/** The rows of a member with access control on: what a token costs, and what logins cost those who have one. */
import type { Server } from "../interop/process.ts";
import { atLeast, atMost, bound, cpu, type Group, latency, mainThread, type Row, throughput } from "./definitions.ts";
import { benchmark, type Figures, load, withCpu } from "./measure.ts";

export const ACCESS_ROWS: Row[] = [
  {
    name: "access-put",
    title: "put with access control on, 100 clients",
    figures: {
      throughput: throughput(atLeast(1.7)),
      cpu: cpu(atMost(0.45)),
      main: mainThread,
      p99: latency("p99", atMost(1)),
    },
  },
  {
    name: "access-range",
    title: "linearizable range with access control on",
    figures: { throughput: throughput(atLeast(1.7)), cpu: cpu(atMost(0.45)), main: mainThread, p99: latency("p99") },
  },
  {
    name: "access-login",
    title: "logins, 20 clients",
    figures: {
      first: { ...throughput(atLeast(1)), title: "of users for the first time" },
      throughput: { ...throughput(atLeast(1)), title: "of the same users again" },
    },
  },
  {
    name: "access-flood",
    title: "500 puts/s while 20 clients try passwords",
    figures: {
      quiet: latency("p99 without them"),
      p99: latency("p99 with them"),
      times: { title: "times as long", unit: "", digits: 1, bar: bound(3) },
      logins: { title: "passwords tried", unit: "/s", digits: 0 },
    },
  },
];

const CLIENTS = ["--clients", "100", "--conns", "10"];
const SHAPE = ["--val-size", "256", "--key-space-size", "100000"];
const USERS = 60;
const LOGIN_CLIENTS = ["--clients", "20"];
const USER = "user0";

export const ACCESS_GROUPS: Group[] = [{
  rows: ["access-put", "access-range", "access-login", "access-flood"],
  once: false,
  async run(server, scale, wanted) {
    const figures: Record<string, Figures> = {};
    await load(server, "users", ["--count", String(USERS)]);
    const logins = (more: string[]) => load(server, "login", ["--users", String(USERS), ...LOGIN_CLIENTS, ...more]);
    if (wanted("access-login")) {
      const first = await logins(["--total", String(USERS)]);
      const again = await logins(["--duration", `${scale.loginSeconds}s`]);
      figures["access-login"] = { first: first.perSecond, throughput: again.perSecond };
    }
    const asUser = ["--user", `${USER}:${USER}`, ...CLIENTS];
    const put = [...asUser, "put", ...SHAPE];
    if (wanted("access-put") || wanted("access-range")) {
      await benchmark(server, [...put, "--total", String(scale.warmUpTotal)]);
    }
    if (wanted("access-put")) {
      const total = ["--total", String(scale.putTotal)];
      figures["access-put"] = await withCpu(server, scale.putTotal, () => benchmark(server, [...put, ...total]));
    }
    if (wanted("access-range")) {
      const range = [...asUser, "range", "00000000", "--consistency", "l", "--total", String(scale.rangeTotal)];
      figures["access-range"] = await withCpu(server, scale.rangeTotal, () => benchmark(server, range));
    }
    if (wanted("access-flood")) {
      const quiet = (await steadyPuts(server, scale.loginSeconds)).p99Ms;
      const flood = logins(["--wrong", "--duration", `${scale.loginSeconds + 1}s`]);
      const { p99Ms } = await steadyPuts(server, scale.loginSeconds);
      figures["access-flood"] = { quiet, p99: p99Ms, times: p99Ms / quiet, logins: (await flood).perSecond };
    }
    return figures;
  },
}];

function steadyPuts(server: Server, seconds: number) {
  return load(server, "put", ["--user", USER, "--rate", "500", "--duration", `${seconds}s`, ...CLIENTS, ...SHAPE]);
}

/** What a request costs the core thread. Only CPU time counts, so a busy machine cannot fail the case. */
import { writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { mainThreadMicroseconds } from "../../bench/measure.ts";
import { delay, within } from "../../harness/until.ts";
import { type Case, check, type Context } from "../context.ts";
import { head, type Ports, type Sender } from "../inputs/senders.ts";
import { type Input, INPUTS } from "../inputs/table.ts";
import { rawSocket } from "../sockets.ts";

const UNIDENTIFIED_BLOCKED_MS_MAX = 50;
const IDENTIFIED_BLOCKED_MS_MAX = 250;
/** Ten times the size may cost this many times as much. A quadratic cost grows a hundredfold. */
const GROWTH_MAX = 30;
/** The kernel updates the CPU time of a running thread only at its ticks, so a smaller cost shows no growth. */
const NOISE_MS = 20;
/** Compilation and garbage collection fall on any request, so the cost of an input is the least of these samples. */
const SAMPLE_COUNT = 5;

interface Subject {
  readonly frontCount: number;
  readonly ports: Ports;
  readonly rootToken: string;
  readonly cpuMs: () => number;
  /** A connection to the peer port, which the core thread serves itself. */
  readonly probe: Socket;
}

interface Cost {
  readonly name: string;
  readonly blockedMsMax: number;
  readonly tenthMs: number;
  totalMs: number;
  blockedMs: number;
}

export const inputCosts: Case = {
  name: "input_costs",
  about: "each input costs linear time, and blocks the core thread only briefly",
  async run(context) {
    const subjects = await Promise.all([start(context, 0), start(context, 2)]);
    const costs: Cost[] = [];
    for (const input of INPUTS) {
      const small = input.make(input.limit.size / 10);
      const large = input.make(input.limit.size);
      for (const callers of input.limit.needsCaller ? [subjects, subjects.map(asRoot)] : [subjects]) {
        costs.push(...await Promise.all(callers.map((subject) => costOf(subject, input, small, large))));
      }
    }
    for (const [{ size, refusal }, [{ name, make }]] of Map.groupBy(INPUTS, ({ limit }) => limit)) {
      if (refusal === undefined) continue;
      const outcome = await make(1.05 * size)(subjects[0].ports);
      check(outcome === refusal, `beyond its limit, ${name} got ${outcome} instead of ${refusal}`);
    }
    const problems = costs.filter((cost) => !isAcceptable(cost));
    check(problems.length === 0, `these inputs cost too much:${problems.map(describe).join("")}`);
    const groups = Map.groupBy(costs.sort((a, b) => b.blockedMs - a.blockedMs), ({ blockedMsMax }) => blockedMsMax);
    const worst = [...groups.values()].flatMap((group) => group.slice(0, 5));
    return `${INPUTS.length} inputs; the worst five for each time limit:${worst.map(describe).join("")}`;
  },
};

async function start(context: Context, frontCount: number): Promise<Subject> {
  const [client, metrics, tls, peer] = Array.from({ length: 4 }, () => context.takePort());
  const key = join(context.directory, `jwt-${frontCount}.key`);
  writeFileSync(key, "k".repeat(32));
  const server = context.server({
    port: client,
    wrapper: ["env", `ETCD_FRONT_THREADS=${frontCount}`],
    flags: [
      ...["--listen-client-urls", `http://127.0.0.1:${client},https://127.0.0.1:${tls}`, "--auto-tls", "--http-keys"],
      ...["--listen-metrics-urls", `http://127.0.0.1:${metrics}`, "--listen-peer-urls", `http://127.0.0.1:${peer}`],
      ...["--cors", "http://localhost"],
      ...["--auth-token-ttl", "3600"],
      // The core thread checks tokens with and without front threads, so each member covers one kind.
      ...["--auth-token", frontCount === 0 ? "simple" : `jwt,sign-method=HS256,ttl=1h,priv-key=${key}`],
    ],
  });
  await server.start();
  await server.call("auth/user/add", { name: "root", password: "root" });
  await server.call("auth/user/grant", { user: "root", role: "root" });
  await server.call("auth/enable", {});
  const login = await server.call("auth/authenticate", { name: "root", password: "root" }) as { token: string };
  const probe = await rawSocket(peer);
  context.onEnd(() => void probe.destroy());
  const cpuMs = () => mainThreadMicroseconds(server.pid) / 1000;
  return { frontCount, ports: { client, metrics, tls }, rootToken: login.token, probe, cpuMs };
}

function asRoot(subject: Subject): Subject {
  return { ...subject, ports: { ...subject.ports, token: subject.rootToken } };
}

async function costOf(subject: Subject, input: Input, small: Sender, large: Sender): Promise<Cost> {
  const { limit } = input;
  const isRoot = subject.ports.token !== undefined;
  const name = input.name + (isRoot ? " (as root)" : "") + (subject.frontCount > 0 ? " (front threads)" : "");
  const goalMs = isRoot ? IDENTIFIED_BLOCKED_MS_MAX : UNIDENTIFIED_BLOCKED_MS_MAX;
  const blockedMsMax = limit.needsCaller && !isRoot ? goalMs : limit.blockedMsMax ?? goalMs;
  const { totalMs: tenthMs } = await measure(subject, small);
  const cost = { name, blockedMsMax, tenthMs, totalMs: Infinity, blockedMs: Infinity };
  // Further samples could only lower a cost that is acceptable already.
  for (let i = 0; i < SAMPLE_COUNT && !isAcceptable(cost); i++) {
    const { outcome, totalMs, blockedMs } = await measure(subject, large);
    check(outcome !== limit.refusal, `${name} was refused within its limit`);
    check(!isRoot || outcome !== "401", `${name} was not identified`);
    cost.totalMs = Math.min(cost.totalMs, totalMs);
    cost.blockedMs = Math.min(cost.blockedMs, blockedMs);
  }
  return cost;
}

/**
 * `blockedMs` is the most CPU time that the core thread used while a probe waited. The clock is read after the probe is
 * sent, and before a look that finds no response, so a delay of this process can only shorten it.
 */
async function measure({ ports, cpuMs, probe }: Subject, send: Sender) {
  const startMs = cpuMs();
  let isDone = false;
  let blockedMs = 0;
  let sentMs = startMs;
  let isProbing = false;
  const outcome = within(60_000, send(ports));
  const done = outcome.catch(() => {}).then(() => isDone = true);
  while (!isDone || isProbing) {
    const nowMs = cpuMs();
    await (isProbing ? delay(1) : Promise.race([done, delay(1)]));
    await new Promise(setImmediate);
    check(!probe.destroyed, "the member has closed the connection of the probes");
    if (isProbing) blockedMs = Math.max(blockedMs, nowMs - sentMs);
    // Probes follow the CPU time, so that their own cost does not grow on a busy machine.
    else if (cpuMs() - sentMs > 2) {
      isProbing = true;
      probe.once("data", () => isProbing = false).write(head("GET /version", []));
      sentMs = cpuMs();
    }
  }
  return { outcome: await outcome, totalMs: cpuMs() - startMs, blockedMs };
}

function isAcceptable({ blockedMsMax, tenthMs, totalMs, blockedMs }: Cost): boolean {
  return blockedMs <= blockedMsMax && totalMs <= GROWTH_MAX * tenthMs + NOISE_MS;
}

function describe({ name, tenthMs, totalMs, blockedMs }: Cost): string {
  return `\n    ${name} blocks for ${blockedMs.toFixed(0)} ms, of ${totalMs.toFixed(0)} ms (${
    tenthMs.toFixed(1)
  } ms at a tenth)`;
}

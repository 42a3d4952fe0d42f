/**
 * Faults that only a member with front threads can have. The other cases use front threads too if ETCD_FRONT_THREADS is
 * set.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { autoFrontCount } from "../../../src/server/thread_counts.ts";
import { delay, until, within } from "../../harness/until.ts";
import { bytes, Client, encode, pathOf } from "../../processes/client.ts";
import { buildVariant } from "../../runner/mod.ts";
import { type Case, check, type Context } from "../context.ts";

const WITH_FRONTS = ["env", "ETCD_FRONT_THREADS=2"];
const CONNECTIONS = 4;
const CLOSING_MS = 500;
const END_MS_MAX = 20_000;
/** Longer than a thread may be silent. */
const PAUSE_MS = 12_000;
/** The statement for each kind of fault. The sources have no switch for one. */
const FAULTS: Readonly<Record<string, string>> = {
  stall: "while (existsSync(process.env.STALL_FILE!)) {}",
  throw: 'throw new Error("the seeded fault");',
  timer: 'setTimeout(() => { throw new Error("the seeded fault"); });',
  rejection: 'Promise.reject(new Error("the seeded fault"));',
};

export const fronts: Case = {
  name: "fronts",
  about: "front threads share limits and what has come before, keep their port to themselves, and are supervised",
  isTimed: true,
  async run(context) {
    const served = await shareEverything(context);
    await chooseCount(context);
    await putInParallel(context);
    const faulty = buildFaulty(context);
    await superviseStall(context, faulty);
    await endWithFault(context, faulty);
    return `two fronts served ${served.join(" and ")} connections under one limit; a second member was refused their ` +
      "port; no large put was refused; a stall failed the probes, and a pause did not; each of three kinds of faults ended the process";
  },
};

async function shareEverything(context: Context): Promise<number[]> {
  const port = context.takePort();
  const unix = join(context.directory, "socket:0");
  const urls = ["--listen-client-urls", `http://127.0.0.1:${port},unix://${unix}`];
  const server = context.server({ port, wrapper: WITH_FRONTS, flags: [...urls, "--max-connections", "60"] });
  await server.start();

  const statuses: number[] = [];
  const idle: Client[] = [];
  for (let i = 0; i < CONNECTIONS; i++) {
    const headers = { "content-type": "application/json", "idempotency-key": "once" };
    const request = { method: "POST", headers, body: '{"key":"YQ=="}', keepalive: false };
    // A new connection goes to the thread with the fewest, so each that stays open sends the next request to the other.
    statuses.push((await fetch(`http://127.0.0.1:${port}/etcdserverpb.KV/Put`, request)).status);
    idle.push(await Client.open(port));
  }
  for (const client of idle) client.close();
  await delay(CLOSING_MS);
  check(statuses.lastIndexOf(200) === 0, `a repeated request was answered ${statuses.join(", ")}`);

  let servedCount = 0;
  for (let i = 0; i < 100; i++) {
    await Client.open(port).then(async (client) => {
      context.onEnd(() => client.close());
      await client.call(KV.method.range, { key: bytes("a") });
      servedCount++;
    }).catch(() => {});
  }
  check(servedCount === 40, `one address got ${servedCount} of 60 connections, not two thirds`);
  const metrics = await (await fetch("http://localhost/metrics", { unix })).text();
  const served = [...metrics.matchAll(/^keelson_front_connections\S+ (\d+)$/gm)].map(([, count]) => Number(count));
  check(served[0] > 1 && served[1] > 0 && served[0] + served[1] === 40, `the fronts count ${served.join(" and ")}`);

  const second = context.server({ port, wrapper: WITH_FRONTS, flags: ["--socket-reuse-port"] });
  second.spawn();
  const { code } = await within(END_MS_MAX, second.end);
  check(code === 1 && /address already in use/.test(second.lastLogLine()), `a second member: ${second.lastLogLine()}`);
  return served;
}

/** The member has the limits of this process. */
async function chooseCount(context: Context): Promise<void> {
  const port = context.takePort();
  const expected = autoFrontCount({ frontThreadsAutoBytes: 0, memoryMlock: false });
  await context.server({ port, wrapper: ["env", "ETCD_FRONT_THREADS=auto"] }).start();
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  const count = metrics.match(/^keelson_front_connections/gm)?.length ?? 0;
  check(count === 0, `auto started ${count} front threads for one connection`);
  check(metrics.includes(`\nkeelson_front_threads_auto ${expected}\n`), "the metric differs from what auto chose");
}

/** Together they exceed the share of their address, so some have to wait. */
async function putInParallel(context: Context): Promise<void> {
  // On a slow machine the puts would time out. The request timeout grows with the election timeout.
  const flags = ["--unsafe-no-fsync", "--election-timeout=10000"];
  const port = context.takePort();
  const server = context.server({ port, wrapper: WITH_FRONTS, flags });
  // All calls share one copy. Encoding 300 would block this process for seconds, and a member refuses a burst that stalls.
  const request = encodeEnvelope(0, encode(KV.method.put.input, { key: bytes("a"), value: new Uint8Array(1e6) }));
  await server.start();
  await Promise.all(Array.from({ length: 300 }, async () => {
    const client = await Client.open(port);
    context.onEnd(() => client.close());
    const stream = client.connection.open(pathOf(KV.method.put));
    stream.sendBytes(request, true);
    const { code, message } = await stream.done;
    check(code === 0, `a large put ended with code ${code}: ${message}`);
  }));
  await server.stop("SIGKILL");
}

/** Builds an executable whose fronts meet, at each connection, the fault that SEEDED_FAULT names. */
function buildFaulty(context: Context): string {
  const cases = Object.entries(FAULTS).map(([name, statement]) => `if (fault === "${name}") ${statement}`);
  return buildVariant(join(context.directory, "build"), (sources) => {
    const file = join(sources, "http", "server", "held_stream.ts");
    const text = readFileSync(file, "utf8")
      .replace("return held;", `const fault = process.env.SEEDED_FAULT; ${cases.join(" ")} $&`);
    writeFileSync(file, `${text}import { existsSync } from "node:fs";\n`);
  });
}

async function superviseStall(context: Context, faulty: string): Promise<void> {
  const port = context.takePort();
  const probes = `http://127.0.0.1:${context.takePort()}`;
  const trigger = join(context.directory, "stall");
  const command = ["env", "SEEDED_FAULT=stall", `STALL_FILE=${trigger}`, faulty];
  const server = context.server({ port, wrapper: WITH_FRONTS, command, flags: [`--listen-metrics-urls=${probes}`] });
  const expectProbes = async (status: number) => {
    for (const path of ["/livez", "/readyz", "/health", "/health?serializable=true"]) {
      await until(async () => (await fetch(probes + path)).status === status, `${status} from ${path}`);
    }
  };
  const stall = async () => {
    writeFileSync(trigger, "");
    const hanging = fetch(`http://127.0.0.1:${port}/version`, { keepalive: false }).then(() => "served", () => "ended");
    await expectProbes(503);
    check(await within(END_MS_MAX, hanging) === "ended", "a stalled thread served its connection");
  };
  await server.start();
  server.signal("SIGSTOP");
  await delay(PAUSE_MS);
  server.signal("SIGCONT");
  await expectProbes(200);

  await stall();
  const report = await (await fetch(`${probes}/readyz?verbose`)).text();
  check(report.includes("FRONT_THREAD_STALLED"), `no condition names the stall: ${report}`);
  check(server.log().match(/front thread has stalled/g)?.length === 1, "the pause was taken for a stall");
  rmSync(trigger);
  await expectProbes(200);

  await stall();
  await within(END_MS_MAX, server.stop("SIGTERM"));
  check(/closed etcd server/.test(server.log()) && /stopping without it/.test(server.log()), server.logTail());
}

async function endWithFault(context: Context, faulty: string): Promise<void> {
  for (const fault of ["throw", "timer", "rejection"]) {
    const server = context.server({ wrapper: WITH_FRONTS, command: ["env", `SEEDED_FAULT=${fault}`, faulty] });
    await server.start().catch(() => {});
    const { code } = await within(END_MS_MAX, server.end);
    const isTold = /"fatal".*front thread \d: the seeded fault.*held_stream/.test(server.lastLogLine());
    check(code === 1 && isTold, `after "${FAULTS[fault]}" the exit code is ${code}: ${server.lastLogLine()}`);
  }
}

/** The command of `lock` does not outlive the lock, whatever ends `lock`. */

import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { attempt } from "../../../src/base/errors/attempt.ts";
import { connect } from "../../../src/client/mod.ts";
import { until } from "../../harness/until.ts";
import { startServer } from "../../http/support.ts";
import { builtExecutable } from "../../runner/mod.ts";

const KEELSON = builtExecutable();
const server = await startServer();
const etcd = connect(server.url);
const root = mkdtempSync(join(tmpdir(), "keelson-lock-"));
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(root, { recursive: true });
});

/** The workers are a child, one without the environment, and one that has left its parent and its session. */
const WORKERS = "sleep 600 & echo $! >> pids; env -i sleep 600 & echo $! >> pids; (setsid sleep 600 & echo $! >> pids)";

/** Starts `lock` in a process group of its own, and waits until the script has run. `last` then keeps it running. */
async function lock(name: string, script: string, { last = "wait", wrapper = [] as string[] } = {}) {
  const cwd = mkdtempSync(join(root, "job-"));
  const env = { ETCDCTL_ENDPOINTS: server.url, ETCDCTL_COMMAND_TIMEOUT: "2m", PATH: process.env.PATH! };
  const command = ["lock", "--ttl=10m", name, "--", "sh", "-c", `${script}; echo > ready; ${last}`];
  const child = Bun.spawn([...wrapper, KEELSON, ...command], {
    cwd,
    env,
    detached: true,
    stdout: "ignore",
    stderr: "ignore",
  });
  const read = (file: string) => attempt(() => readFileSync(join(cwd, file), "utf8").trim()) ?? "";
  const ready = until(() => existsSync(join(cwd, "ready")));
  const isRunning = (pid: string) => /\) [^Z]/.test(attempt(() => readFileSync(`/proc/${pid}/stat`, "utf8")) ?? "");
  return { child, read, ready, running: () => read("pids").split("\n").filter(isRunning) };
}

test.each(["process", "group"])("SIGKILL for the %s of lock kills all processes of its command", async (what) => {
  const { child, ready, running } = await lock(what, `trap "" TERM; ${WORKERS}`);
  await ready;
  expect(running()).toHaveLength(3);
  process.kill(what === "group" ? -child.pid : child.pid, "SIGKILL");
  await until(() => running().length === 0);
});

test.each(["SIGTERM", "SIGHUP", "SIGINT"] as const)("after %s, the lock outlasts all processes", async (signal) => {
  const { child, ready, running } = await lock(signal, WORKERS);
  await ready;
  const next = etcd.lock(signal);
  child.kill(signal);
  const held = await next;
  expect([running(), await child.exited]).toEqual([[], 1]);
  await held.release();
});

test("a command handles the signals of lock, and decides its exit code", async () => {
  const traps = "trap 'echo usr1 >> seen' USR1; trap 'echo term >> seen; exit 7' TERM";
  const { child, ready, read } = await lock("handled", traps, { last: "while :; do sleep 0.1; done" });
  await ready;
  child.kill("SIGUSR1");
  await until(() => read("seen") !== "");
  child.kill("SIGTERM");
  expect([await child.exited, read("seen")]).toEqual([7, "usr1\nterm"]);
});

test("under nohup, SIGHUP ends neither lock nor its command", async () => {
  const last = "while :; do sleep 0.1; done";
  const { child, ready } = await lock("nohup", "trap 'exit 7' TERM", { last, wrapper: ["nohup"] });
  await ready;
  child.kill("SIGHUP");
  child.kill("SIGTERM");
  expect(await child.exited).toBe(7);
});

test("a command that ends by itself may leave a daemon behind", async () => {
  const { child, running } = await lock("deploy", "setsid sleep 600 & echo $! > pids", { last: "true" });
  expect(await child.exited).toBe(0);
  await (await etcd.lock("deploy")).release();
  expect(running()).toHaveLength(1);
  process.kill(Number(running()[0]));
});

test("a command's fencing token lies between those of the library's holders before and after it", async () => {
  const before = await etcd.lock("fenced");
  const { read } = await lock("fenced", "echo $KEELSON_FENCING_TOKEN > token", { last: "true" });
  await until(async () => await etcd.count("fenced/") === 2);
  const queued = etcd.lock("fenced");
  await until(async () => await etcd.count("fenced/") === 3);
  const [first, , last] = (await etcd.list("fenced/")).map((one) => one.createRevision).sort((a, b) => a - b);
  await before.release();
  const after = await queued;
  expect(Number(read("token"))).toBeWithin(first + 1, last);
  await after.release();
});

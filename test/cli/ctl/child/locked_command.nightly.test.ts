/** The command of `lock` does not outlive the lock, whatever ends `lock`. */

import { afterAll, expect, test } from "bun:test";
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createConnection, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { attempt } from "../../../../src/base/errors/attempt.ts";
import { connect } from "../../../../src/client/mod.ts";
import { until } from "../../../harness/until.ts";
import { startServer } from "../../../http/support.ts";
import { builtExecutable } from "../../../runner/mod.ts";
import { onPath } from "../../../runner/requirement.ts";
import { testWith } from "../../../runner/test_with.ts";

const KEELSON = builtExecutable();
const server = await startServer();
const etcd = connect(server.url);
const root = mkdtempSync(join(tmpdir(), "keelson-lock-"));
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(root, { recursive: true });
});

/** The workers are a child, one without the environment, and one that has also left its parent and its session. */
const WORKERS = "sleep 600 & echo $! >> pids; env -i sleep 600 & echo $! >> pids; " +
  "(env -i setsid sleep 600 & echo $! >> pids)";

const LOOP = "while :; do sleep 0.1; done";

/** Starts `lock` in a process group of its own, and waits until the script has run. `last` then keeps it running. */
async function lock(
  name: string,
  script: string,
  { last = "wait", wrapper = [] as string[], ttl = "10m", url = server.url, program = KEELSON } = {},
) {
  const cwd = mkdtempSync(join(root, "job-"));
  const env = { ETCDCTL_ENDPOINTS: url, ETCDCTL_COMMAND_TIMEOUT: "2m", PATH: process.env.PATH! };
  const command = ["lock", `--ttl=${ttl}`, name, "--", "sh", "-c", `${script}; echo > ready; ${last}`];
  const child = Bun.spawn([...wrapper, program, ...command], {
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

test("SIGKILL for an outer lock kills the orphans of an inner one", async () => {
  const inner = `${KEELSON} lock inner -- sh -c '(sleep 600 & echo $! >> pids); echo > inner; sleep 600' &`;
  const { child, ready, running } = await lock("outer", `${inner} until [ -e inner ]; do sleep 0.1; done`);
  await ready;
  expect(running()).toHaveLength(1);
  child.kill("SIGKILL");
  await until(() => running().length === 0);
});

test("an orphan that ends leaves no zombie, and the command keeps the process group of lock", async () => {
  const script = "(true & echo $! > orphan); cut -d' ' -f5 /proc/$$/stat > group";
  const { child, read } = await lock("reaped", script, {
    last: "while [ -e /proc/$(cat orphan) ]; do sleep 0.1; done",
  });
  expect([await child.exited, read("group")]).toEqual([0, String(child.pid)]);
});

test("a command's arguments may contain line separators", async () => {
  const { child, read } = await lock("separators", "echo 'a\u2028b\u2029c\nd' > seen", { last: "true" });
  expect([await child.exited, read("seen")]).toEqual([0, "a\u2028b\u2029c\nd"]);
});

test("if the guard is killed, lock stops the command and fails", async () => {
  const { child, ready, read, running } = await lock("unguarded", "echo $PPID > guard; sleep 600 & echo $! >> pids");
  await ready;
  process.kill(Number(read("guard")), "SIGKILL");
  expect([await child.exited, running()]).toEqual([1, []]);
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

test.each(["process", "group"])("under nohup, SIGHUP for the %s ends neither lock nor its command", async (what) => {
  const last = "while :; do sleep 0.1; done";
  const { child, ready } = await lock("nohup", "trap 'exit 7' TERM", { last, wrapper: ["nohup"] });
  await ready;
  process.kill(what === "group" ? -child.pid : child.pid, "SIGHUP");
  child.kill("SIGTERM");
  expect(await child.exited).toBe(7);
});

test.each([["default", "0"], ["ignore", "1"]])(
  "with SIGHUP set to %s, the command ignores only that",
  async (action, mask) => {
    const wrapper = ["env", "--default-signal", `--${action}-signal=HUP`];
    const { child, read } = await lock("mask", "grep SigIgn /proc/$$/status > seen", { last: "true", wrapper });
    expect([await child.exited, read("seen")]).toEqual([0, `SigIgn:\t${mask.padStart(16, "0")}`]);
  },
);

test.each([
  ["exit 3", 3],
  ["kill -TERM $$", 1],
  ["[ $(readlink /proc/$$/fd/0) = /dev/null ] && [ ! -e /proc/$$/fd/3 ]", 0],
])("under nohup, the command `%s` makes lock exit with %d", async (last, code) => {
  const { child } = await lock("ending", "true", { last, wrapper: ["nohup"] });
  expect(await child.exited).toBe(code);
});

test("after an ignored hangup, a signal to the group still reaches the command once", async () => {
  const traps = "trap 'echo usr1 >> seen' USR1; trap 'echo usr2 >> seen' USR2";
  const { child, ready, read } = await lock("once", traps, { last: LOOP, wrapper: ["nohup"] });
  await ready;
  process.kill(-child.pid, "SIGHUP");
  process.kill(-child.pid, "SIGUSR1");
  await until(() => read("seen") !== "");
  child.kill("SIGUSR2");
  await until(() => read("seen").includes("usr2"));
  expect(read("seen")).toBe("usr1\nusr2");
  child.kill("SIGTERM");
  await child.exited;
});

/** Hides /bin/sh in a mount namespace, and runs the rest of the command line with bash in its place. */
const WITHOUT_SHELL = ["unshare", "-rm", "bash", "-c", 'mount --bind /dev/null /bin/sh && exec "${@/#sh/bash}"', "-"];

for (const signal of ["SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1"] as const) {
  testWith([onPath("unshare")], `without a shell, ${signal} for the group reaches the command once`, async () => {
    const traps = "trap 'echo first >> seen' INT QUIT TERM USR1; trap 'echo last >> seen; exit 7' USR2";
    const wrapper = ["nohup", ...WITHOUT_SHELL];
    const { child, ready, read } = await lock(`bare-${signal}`, traps, { last: "while :; do :; done", wrapper });
    await ready;
    process.kill(-child.pid, "SIGHUP");
    process.kill(-child.pid, signal);
    await until(() => read("seen") !== "");
    child.kill("SIGUSR2");
    expect([await child.exited, read("seen")]).toEqual([7, "first\nlast"]);
  });
}

test.each([0, 3])("lock passes on exit status %d although its parent ignores SIGCHLD", async (code) => {
  const { child } = await lock("unwaited", "true", { last: `exit ${code}`, wrapper: ["env", "--ignore-signal=CHLD"] });
  expect(await child.exited).toBe(code);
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

test("a command that is cut off gets SIGTERM, and is killed before the next holder starts", async () => {
  let isCut = false;
  const relay = createServer((client) => {
    const member = createConnection(server.port, "127.0.0.1").on("error", () => {});
    client.on("error", () => {}).on("close", () => member.destroy());
    client.on("data", (bytes) => isCut || member.write(bytes));
    member.pipe(client);
  });
  await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
  const script = "trap 'echo term > seen' TERM; echo $$ > pids";
  const { child, ready, read, running } = await lock("cut", script, { last: LOOP, ttl: "6", url });
  await ready;
  isCut = true;
  await using _next = await etcd.lock("cut");
  expect([running(), read("seen"), await child.exited]).toEqual([[], "term", 1]);
  relay.close();
}, 60_000);

test("the command of a suspended lock outlasts renewals, but is killed before the next holder starts", async () => {
  const { child, ready, running } = await lock("suspended", WORKERS, { ttl: "4" });
  await ready;
  await Bun.sleep(4500);
  expect(running()).toHaveLength(3);
  child.kill("SIGSTOP");
  await using _next = await etcd.lock("suspended");
  const survivors = running();
  child.kill("SIGCONT");
  expect([survivors, await child.exited]).toEqual([[], 1]);
}, 60_000);

test("a waiting lock runs its command although its executable has been removed", async () => {
  const program = join(root, "keelson");
  copyFileSync(KEELSON, program);
  const before = await etcd.lock("upgraded");
  const { child } = await lock("upgraded", "true", { last: "exit 7", program });
  await until(async () => await etcd.count("upgraded/") === 2);
  rmSync(program);
  await before.release();
  expect(await child.exited).toBe(7);
}, 60_000);

test.each(
  [
    ["SIGTERM", "group"],
    ["SIGINT", "group"],
    ["SIGINT", "process"],
  ] as const,
)("%s for the %s of lock reaches the command once", async (signal, what) => {
  const traps = "trap 'echo once >> seen' INT TERM; trap 'exit 7' USR1";
  const { child, ready, read } = await lock(`once-${signal}-${what}`, traps, { last: "while :; do :; done" });
  await ready;
  process.kill(what === "group" ? -child.pid : child.pid, signal);
  await until(() => read("seen") !== "");
  await Bun.sleep(300);
  child.kill("SIGUSR1");
  expect([await child.exited, read("seen")]).toEqual([7, "once"]);
});

test.each(["process", "group"])("after SIGTERM for the %s, the lock is held while a child cleans up", async (what) => {
  const worker = `(trap 'sleep 3; echo done > cleaned; exit' TERM; echo > trapped; ${LOOP}) & true`;
  const script = `${worker}; until [ -e trapped ]; do sleep 0.1; done`;
  const { child, ready, read } = await lock(`clean-${what}`, script);
  await ready;
  process.kill(what === "group" ? -child.pid : child.pid, "SIGTERM");
  await using _next = await etcd.lock(`clean-${what}`);
  expect(read("cleaned")).toBe("done");
}, 60_000);

test("Ctrl-C also ends a shell's background jobs, which ignore it", async () => {
  const { child, ready, running } = await lock("keyboard", "sleep 600 & echo $! >> pids");
  await ready;
  process.kill(-child.pid, "SIGINT");
  expect([await child.exited, running()]).toEqual([1, []]);
});

/** Members to play with, as real processes. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import { LINUX, ROOT_USER } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { runTool } from "../tool.ts";
import { builtExecutable } from "../../runner/executable.ts";

const KEELSON = builtExecutable();

/** The commands' TMPDIR. Other test files run `dev` at the same time, so the machine's own shows their directories too. */
const TMPDIR = mkdtempSync(join(tmpdir(), "keelson-playground-"));
afterAll(() => rmSync(TMPDIR, { recursive: true, force: true }));

function leftovers(): string[] {
  return readdirSync(TMPDIR).filter((name) => name.startsWith("keelson-dev-"));
}

/** Starts a command and resolves when its output matches. */
async function start(args: string[], expected: RegExp, launcher: string[] = []) {
  const child = Bun.spawn([...launcher, KEELSON, ...args], {
    env: { ...process.env, TMPDIR },
    stdin: "pipe",
    stdout: "pipe",
    stderr: "inherit",
  });
  const decoder = new TextDecoder();
  const reader = child.stdout.getReader();
  let text = "";
  while (!expected.test(text)) {
    const { done, value } = await reader.read();
    if (done) throw new Error(`ended with ${await child.exited}: ${text}`);
    text += decoder.decode(value, { stream: true });
  }
  void (async () => {
    while (!(await reader.read()).done);
  })();
  return child;
}

test("dev serves data to play with, and leaves nothing", async () => {
  const [port] = await freePorts(1);
  const child = await start(["dev", "--port", String(port)], / put --endpoints/);
  const { out } = await runTool(["get", "greeting", "--endpoints", `127.0.0.1:${port}`], { program: "keelson" });
  expect(out).toBe("greeting\nhello\n");
  await using client = connect(`127.0.0.1:${port}`);
  expect(await client.tryLock("locks/sample")).toBeUndefined();
  // Without syncs there is no latency for which `doctor` or the console could advise an SSD.
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  expect(metrics).toContain("\netcd_disk_wal_fsync_duration_seconds_count 0\n");
  expect(metrics).toMatch(/^etcd_disk_wal_write_duration_seconds_count [1-9]/m);
  await client.close();
  expect(leftovers()).toHaveLength(1);
  child.kill("SIGINT");
  expect(await child.exited).toBe(0);
  expect(leftovers()).toEqual([]);
});

test("a member of dev does not outlive the process that started it", async () => {
  const [port] = await freePorts(1);
  const child = await start(["dev", "--port", String(port), "--empty"], /Serving/);
  child.kill("SIGKILL");
  await child.exited;
  const args = ["endpoint", "health", "--endpoints", `127.0.0.1:${port}`, "--command-timeout", "1s"];
  await until(async () => (await runTool(args, { program: "keelson" })).error.includes("deadline exceeded"));
  await until(() => leftovers().length === 0);
});

testWith([LINUX, ROOT_USER], "dev takes large puts with the 64 MiB of /dev/shm that a container has", async () => {
  const container = ["unshare", "-m", "sh", "-c", 'mount -t tmpfs -o size=64m shm /dev/shm && exec "$@"', "sh"];
  const [port] = await freePorts(1);
  await using _child = await start(["dev", "--port", String(port), "--empty"], /Serving/, container);
  await using client = connect(`127.0.0.1:${port}`);
  for (let n = 0; n < 80; n++) await client.put(`key${n}`, new Uint8Array(1_000_000));
  expect(await client.get("key79")).toBeDefined();
});

test("dev serves from a temporary directory whose name does not fit in a list of URLs", async () => {
  const directory = mkdtempSync(join(tmpdir(), "a,b=c?"));
  const [port] = await freePorts(1);
  const child = await start(["dev", `--port=${port}`], /Serving/, ["env", `TMPDIR=${directory}`]);
  child.kill("SIGINT");
  expect(await child.exited).toBe(0);
  rmSync(directory, { recursive: true });
});

testWith([LINUX], "dev names the remedy when it cannot write to the temporary directory", async () => {
  const [port] = await freePorts(1);
  const launcher = ["sh", "-c", 'TMPDIR=/dev/null exec "$@" 2>&1', "sh"];
  const child = await start(["dev", `--port=${port}`, "--empty"], /--tmpfs \/tmp.*Serving/s, launcher);
  child.kill("SIGINT");
  expect(await child.exited).toBe(0);
});

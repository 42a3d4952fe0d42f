/** Members to play with, as real processes. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { runTool } from "../tool.ts";
import { builtExecutable } from "../../runner/executable.ts";

const KEELSON = builtExecutable();

function leftovers(): string[] {
  const directories = ["/dev/shm", tmpdir()].filter((path) => existsSync(path));
  return directories.flatMap((path) => readdirSync(path)).filter((name) => /^keelson-(dev|demo)-/.test(name));
}

/** Starts a command and resolves when its output matches. */
async function start(args: string[], expected: RegExp) {
  const child = Bun.spawn([KEELSON, ...args], { stdin: "pipe", stdout: "pipe", stderr: "inherit" });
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
  const before = leftovers();
  const [port] = await freePorts(1);
  const child = await start(["dev", "--port", String(port)], / put --endpoints/);
  const { out } = await runTool(["get", "greeting", "--endpoints", `127.0.0.1:${port}`], { program: "keelson" });
  expect(out).toBe("greeting\nhello\n");
  child.kill("SIGINT");
  expect(await child.exited).toBe(0);
  expect(leftovers()).toEqual(before);
});

test("a member of dev does not outlive the process that started it", async () => {
  const before = leftovers();
  const [port] = await freePorts(1);
  const child = await start(["dev", "--port", String(port), "--empty"], /Serving/);
  child.kill("SIGKILL");
  await child.exited;
  const args = ["endpoint", "health", "--endpoints", `127.0.0.1:${port}`, "--command-timeout", "1s"];
  await until(async () => (await runTool(args, { program: "keelson" })).error.includes("deadline exceeded"));
  await until(() => leftovers().every((name) => before.includes(name)));
});

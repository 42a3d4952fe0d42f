import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildWithPreload } from "../runner/mod.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const SCRIPT = join(ROOT, "test/server/faulty_server.ts");
const PRELOAD = join(ROOT, "test/server/seeded_faults.ts");
const directory = mkdtempSync(join(tmpdir(), "keelson-faults-"));
afterAll(() => rmSync(directory, { recursive: true }));

const READY = "now serving peer/client/metrics";

/** Starts a server, lets it throw, and returns how it ended. */
async function endOf(command: readonly string[], fault: string): Promise<{ code: number; last: unknown }> {
  const data = mkdtempSync(join(directory, "member-"));
  const free = "http://127.0.0.1:0";
  const child = Bun.spawn([
    ...command,
    ...["--data-dir", data, "--listen-peer-urls", free, "--listen-client-urls", free, "--advertise-client-urls", free],
  ], { cwd: ROOT, stdin: "pipe", stdout: "ignore", stderr: "pipe" });
  let log = "";
  let isTold = false;
  const decoder = new TextDecoder();
  for await (const bytes of child.stderr) {
    log += decoder.decode(bytes, { stream: true });
    if (isTold || !log.includes(READY)) continue;
    isTold = true;
    child.stdin.write(`${fault}\n`);
    await child.stdin.flush();
  }
  return { code: await child.exited, last: JSON.parse(log.trimEnd().split("\n").at(-1)!) };
}

/** The bundler appends a number to a name that another module uses too. */
const EXPECTED = {
  code: 1,
  last: expect.objectContaining({
    level: "fatal",
    error: "seeded fault",
    stacktrace: expect.stringMatching(/seeded fault\n +at (\w+\.)?fail\d* /),
  }),
};

async function checkAll(command: readonly string[], faults: readonly string[]): Promise<void> {
  const ends = await Promise.all(faults.map(async (fault) => [fault, await endOf(command, fault)]));
  expect(ends).toEqual(faults.map((fault) => [fault, EXPECTED]));
}

test("a fault that nobody catches ends a server in Bun, with its reason on the last line", async () => {
  await checkAll([process.execPath, SCRIPT], ["timer", "interval", "immediate", "microtask", "rejection", "socket"]);
});

test("... and in Deno", async () => {
  const deno = [join(ROOT, "node_modules/.bin/deno"), "run", "-A", "--no-lock", SCRIPT];
  await checkAll(deno, ["timer", "rejection", "socket"]);
});

test("... and in the executable", async () => {
  const program = buildWithPreload(join(directory, "build"), PRELOAD);
  await checkAll([program], ["timer", "interval", "immediate", "microtask", "rejection", "socket"]);
}, 600_000);

/** How the executable behaves as a process of Linux. */

import { afterEach, beforeEach, expect } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { execute } from "../processes/execute.ts";
import { MemberProcess } from "../processes/member.ts";
import { builtExecutable, onPath } from "../runner/mod.ts";
import { LINUX } from "../runner/requirement.ts";
import { testWith } from "../runner/test_with.ts";

const KEELSON = builtExecutable();
const TEST_MS_MAX = 60_000;

let directory: string;
let member: MemberProcess | undefined;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-process-"));
  mkdirSync(join(directory, "work"));
});
afterEach(async () => {
  if (member?.isRunning) await member.stop("SIGTERM");
  rmSync(directory, { recursive: true });
});

async function start(command: readonly string[], ...flags: string[]): Promise<MemberProcess> {
  const places = { dataDirectory: join(directory, "data"), directory: join(directory, "work") };
  member = new MemberProcess({ command, flags, port: (await freePorts(1))[0], ...places });
  await member.start();
  return member;
}

function procFile(pid: number, name: string): string {
  return readFileSync(`/proc/${pid}/${name}`, "latin1");
}

testWith([LINUX, onPath("ldd")], "through the loader, a member restarts and backs up, and `lock` runs", async () => {
  const [loader] = /\/\S*\/ld-\S+/.exec((await execute("ldd", [KEELSON])).stdout)!;
  const options = ["--library-path", directory];
  const backup = join(directory, "backup");
  mkdirSync(backup);
  const member = await start([loader, ...options, KEELSON], `--backup-to=file://${backup}`);
  expect(procFile(member.pid, "environ")).toContain("BUN_JSC_gcMaxHeapSize=");
  await member.put("key", "value");
  await until(() => readdirSync(backup).length > 0, "the archiver writes");
  const [archiver] = procFile(member.pid, `task/${member.pid}/children`).split(" ").map(Number);
  expect(procFile(archiver, "cmdline").split("\0").slice(1, 3)).toEqual(options);

  const lock = ["lock", "a", `--endpoints=${member.url}`, "echo", "held"];
  expect(await execute(loader, ["--argv0", "etcdctl", KEELSON, ...lock])).toMatchObject({ code: 0, stdout: "held\n" });
}, TEST_MS_MAX);

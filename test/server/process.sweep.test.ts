/** How the executable behaves as a process of Linux. */

import { afterEach, beforeEach, expect } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { execute } from "../processes/execute.ts";
import { MemberProcess } from "../processes/member.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable, onPath } from "../runner/mod.ts";
import { LINUX } from "../runner/requirement.ts";
import { testWith } from "../runner/test_with.ts";

const KEELSON = builtExecutable();
const TEST_MS_MAX = 60_000;

let directory: string;
const processes: Process[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-process-"));
  mkdirSync(join(directory, "work"));
});
afterEach(async () => {
  for (const one of processes.splice(0).reverse()) await one.stop("SIGTERM");
  rmSync(directory, { recursive: true });
});

async function start(command: readonly string[], ...flags: string[]): Promise<MemberProcess> {
  const places = { dataDirectory: join(directory, "data"), directory: join(directory, "work") };
  const member = new MemberProcess({ command, flags, port: (await freePorts(1))[0], ...places });
  processes.push(member);
  await member.start();
  return member;
}

function launch(name: string, command: readonly string[]): Process {
  processes.push(new Process(join(directory, `${name}.log`)).launch(command, { directory: join(directory, "work") }));
  return processes.at(-1)!;
}

/** Returns a prefix that runs a command after these shell commands. */
const after = (script: string): string[] => ["sh", "-ec", `${script}; exec "$@"`, "sh"];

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

testWith([LINUX], "members and proxies get the options for servers, and a command after a flag does not", async () => {
  const member = await start([KEELSON, "/usr/local/bin/etcd"]);
  await member.put("key", "value");
  const [port] = await freePorts(1);
  const endpoints = `--endpoints=${member.endpoint}`;
  const gateway = launch("gateway", [KEELSON, "gateway", "start", endpoints, `--listen-addr=127.0.0.1:${port}`]);
  const watch = launch("watch", [KEELSON, endpoints, "watch", "key", "--rev=1"]);
  await Promise.all([gateway.listensAt(port), watch.logs("PUT")]);
  const hasOptions = ({ pid }: Process) => procFile(pid, "environ").includes("BUN_JSC_gcMaxHeapSize=");
  expect([member, gateway, watch].map(hasOptions)).toEqual([true, true, false]);
}, TEST_MS_MAX);

testWith([LINUX], "under `ulimit -l`, only a member that locks its memory reduces its reservations", async () => {
  const isReduced = ({ pid }: Process) => procFile(pid, "environ").includes("BUN_JSC_structureHeapSizeInKB=");
  const limited = [...after("ulimit -l 64"), KEELSON];
  expect(isReduced(await start(limited))).toBe(false);

  // This member waits for its peers, and so never comes to lock its memory.
  const [client, peer, absent] = await freePorts(3);
  const file = join(directory, "config.json");
  const settings = {
    "memory-mlock": true,
    "listen-client-urls": `http://127.0.0.1:${client}`,
    "listen-peer-urls": `http://127.0.0.1:${peer}`,
    "cluster-peers": [peer, absent].map((port) => `127.0.0.1:${port}`).join(),
  };
  writeFileSync(file, JSON.stringify(settings));
  const locking = launch("locking", [...limited, `--config-file=${file}`]);
  await locking.reaches(() => isReduced(locking), "has reduced its reservations");
}, TEST_MS_MAX);

const WITH_CORE_FILES = [...after('ulimit -c "$(ulimit -H -c)"'), KEELSON];

for (const signal of ["SIGQUIT", "SIGABRT"] as const) {
  testWith([LINUX], `${signal} ends a member, and leaves no core dump`, async () => {
    const member = await start(WITH_CORE_FILES);
    expect(procFile(member.pid, "limits")).toMatch(/^Max core file size +0 /m);
    expect(procFile(member.pid, "coredump_filter")).toBe("00000000\n");
    expect((await member.stop(signal)).signal).toBe(signal);
    expect(readdirSync(join(directory, "work"))).toEqual([]);
  }, TEST_MS_MAX);
}

testWith([LINUX], "SIGQUIT ends a command with code 2 and without a core dump, as it ends etcdctl", async () => {
  const member = await start([KEELSON]);
  await member.put("key", "value");
  const watch = launch("watch", [...WITH_CORE_FILES, "watch", "key", "--rev=1", `--endpoints=${member.endpoint}`]);
  await watch.logs("PUT");
  expect(await watch.stop("SIGQUIT")).toEqual({ code: 2, signal: null });
}, TEST_MS_MAX);

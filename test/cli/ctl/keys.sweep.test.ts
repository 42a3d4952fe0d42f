/** Bytes that are not UTF-8, lost locks, and the commands that etcdctl does not have. */

import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { recoverBytes } from "../../../src/cli/raw_arguments.ts";
import { Lease } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { CuttingProxy } from "../../client/cutting_proxy.ts";
import { until } from "../../harness/until.ts";
import { startServer } from "../../http/support.ts";
import { runTool, type ToolOptions } from "../tool.ts";
import { builtExecutable } from "../../runner/mod.ts";

const KEELSON = builtExecutable();
const server = await startServer();
const etcd = connect(server.url);
const directory = mkdtempSync(join(tmpdir(), "keelson-ctl-"));
const environment = { ETCDCTL_ENDPOINTS: server.url, ETCDCTL_COMMAND_TIMEOUT: "2m", PATH: process.env.PATH! };
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

const ctl = (args: string[], options: ToolOptions = {}) =>
  runTool(args, { program: "keelson", environment, ...options });

/** Only a shell can pass bytes that are not UTF-8. */
async function bash(script: string): Promise<string> {
  const source = join(import.meta.dirname, "../../../src");
  const head = `k() { "${KEELSON}" "$@"; }; launcher="${source}/package/keelson.js"; exec 2>&1`;
  const child = Bun.spawn(["bash", "-c", `${head}\n${script}`], { cwd: directory, env: environment });
  return await new Response(child.stdout).text();
}

test("put refuses an argument after the value, unless it is forced or linked as etcdctl", async () => {
  const refused = { code: expect.any(Number), out: "", error: expect.stringMatching(/Quote a value[^]*--force/) };
  expect(await ctl(["put", "motd", "hello", "world"])).toMatchObject({ ...refused, code: 1 });
  expect(await ctl(["txn"], { input: "\nput motd hello world\n\n\n" })).toMatchObject(refused);
  expect(await etcd.get("motd")).toBeUndefined();
  const stored = async (args: string[], options?: ToolOptions) => {
    expect(await ctl(args, options)).toMatchObject({ code: 0, error: "" });
    return (await etcd.get("motd"))?.text();
  };
  expect(await stored(["put", "motd", "one", "more", "--force"])).toBe("one");
  expect(await stored(["txn"], { input: "\nput motd two more --force\n\n\n" })).toBe("two");
  expect(await stored(["txn", "--force"], { input: "\nput motd all more\nget motd\n\n\n" })).toBe("all");
  expect(await stored(["put", "motd", "three", "more"], { program: "etcdctl" })).toBe("three");
  await etcd.delete("motd");
});

test("keys, values and commands keep bytes that are not UTF-8", async () => {
  const output = await bash(String.raw`
    k put $'\x01\xe4' $'\xd6\xd0\xef\xbf\xbd'
    printf '\nput \x01\xf6 "\\xff\xe9"\nput \x01\x7f a\xe3\x80\x80b\ndel --range \x01 \x01\x7f\n\n\n' | k txn > /dev/null
    V=$'\xfc' k lock $'\xe4' -- bash -c 'printf %q "$1$V$(cut -c1 <<< $ETCD_LOCK_KEY)"' - $'it\'s\xe9'`);
  expect(output).toBe(String.raw`OK${"\n"}$'it\'s\351\374\344'`);
  expect((await etcd.list("\x01")).map(({ keyBytes, bytes }) => `${keyBytes.toHex()}=${bytes.toHex()}`))
    .toEqual(["017f=61e3808062", "01e4=d6d0efbfbd", "01f6=ffe9"]);
});

test("passwords and paths that are not UTF-8 are refused, and so is everything that passes through Node.js", async () => {
  const output = await bash(String.raw`
    k user add u --new-user-password $'secret\xe4'; echo "exit $?"
    printf 'secret\xe4\n' | k get a --user u; echo "exit $?"
    ETCDCTL_PASSWORD=$'secret\xe4' k get a --user u; echo "exit $?"
    k snapshot save $'\xe4.db'; echo "exit $?"
    k --data-dir $'\xe4'; echo "exit $?"
    node "$launcher" put a $'\xe4'; echo "exit $?"
    mkdir $'\xe4'; cd $'\xe4'; k snapshot restore a.db; echo "exit $?"; cd ..; rmdir $'\xe4'`);
  expect(output.match(/not valid UTF-8[^]*?exit [1-9]/g)).toHaveLength(7);
  expect(output).not.toContain("secret");
});

test("without /proc, an argument that may have lost bytes is refused", () => {
  expect(() => recoverBytes(["keelson", "put", "\ufffd"], {}, () => undefined)).toThrow(
    "argument 2 is not valid UTF-8",
  );
  expect(recoverBytes(["keelson"], { LESS: "\ufffd" }, () => undefined)[1]).toEqual({ LESS: "\ufffd" });
});

test.each(["lease", "key"])("a command whose lock loses its %s is stopped with its children", async (what) => {
  const file = join(directory, what);
  const stubborn = what === "key" ? "trap '' TERM;" : "";
  const run = ctl(["lock", "--ttl=10m", what, "--", "sh", "-c", `${stubborn} sleep 600 & echo $! > ${file}; wait`]);
  await until(() => existsSync(file) && readFileSync(file, "utf8").endsWith("\n"));
  const [held] = await etcd.list(`${what}/`);
  await (what === "key" ? etcd.delete(held.key) : etcd.call(Lease.revoke, { ID: held.lease }));
  expect(await run).toMatchObject({ code: 1, error: expect.stringContaining("the lock was lost") });
  const pid = readFileSync(file, "utf8").trim();
  await until(async () => !/\) [^Z]/.test(await Bun.file(`/proc/${pid}/stat`).text().catch(() => "")));
});

test("put --ttl grants a lease", async () => {
  expect(await ctl(["put", "session", "alive", "--ttl", "5m"])).toMatchObject({ code: 0, out: "OK\n" });
  const { lease } = (await etcd.get("session"))!;
  expect((await etcd.call(Lease.timeToLive, { ID: lease })).grantedTTL).toBe(300n);
  for (const flags of [["--ttl=0"], ["--ttl=5", "--lease=1"]]) {
    expect((await ctl(["put", "a", "b", ...flags])).code).toBe(128);
  }
  const { error } = await ctl(["put", "a", "b", "--ttl=5min"]);
  expect(error).toMatch(/"--ttl" flag: use .*a duration such as 90s/);
  expect(error).not.toContain("strconv");
});

test("ls lists one level, over several pages", async () => {
  for (const key of ["app/db/host", "app/db/port", "app/name"]) await etcd.put(key, "value");
  expect((await ctl(["ls", "app/"])).out).toMatch(/^2 keys +\d+ B {2}app\/db\/\n +5 B {2}app\/name\n$/);
  for (let i = 0; i < 1100; i += 100) {
    await etcd.txn().do((t) => Array.from({ length: 100 }, (_, j) => t.put(`many/${i + j}`, ""))).commit();
  }
  const listed: { name: string }[] = JSON.parse((await ctl(["ls", "many/", "-w", "json"])).out);
  expect([listed.length, new Set(listed.map(({ name }) => name)).size]).toEqual([1100, 1100]);
});

test("history shows the newest change first", async () => {
  const revision = await etcd.put("story", "one\x1b");
  await etcd.delete("story");
  await etcd.put("story", "two");
  const lines = (await ctl(["history", "story"])).out.split("\n").map((line) =>
    line.trim().split(/ +/).toSpliced(1, 1).join(" ")
  );
  expect(lines).toEqual([`${revision + 2} PUT two`, `${revision + 1} DELETE`, `${revision} PUT one\\x1b`, ""]);
  const { out, error } = await ctl(["history", "story", "--limit=1", "-w", "json"]);
  expect([JSON.parse(out), error]).toMatchObject([[{ type: "PUT", value: "two" }], expect.stringContaining("older")]);
});

test("ls --recursive lists every key with its size", async () => {
  for (const key of ["deep/a/b/c", "deep/a/d", "deep/e", "deeper"]) await etcd.put(key, "value");
  expect((await ctl(["ls", "deep/", "--recursive"])).out).toBe("  5 B  deep/a/b/c\n  5 B  deep/a/d\n  5 B  deep/e\n");
});

test("lock --timeout also limits the wait for the lease", async () => {
  const silent = await CuttingProxy.start(server.port);
  silent.freeze();
  const result = await ctl(["lock", "--timeout=100ms", "free", "true"], {
    environment: { ...environment, ETCDCTL_ENDPOINTS: silent.url },
  });
  silent.close();
  expect(result).toMatchObject({ code: 1, error: "Error: the lock was not acquired within 100ms\n" });
});

test("lock --timeout gives up, and leaves the queue", async () => {
  const held = await etcd.lock("busy");
  expect(await ctl(["lock", "--timeout=1s", "busy", "true"]))
    .toMatchObject({ code: 1, error: "Error: the lock was not acquired within 1s\n" });
  expect((await etcd.list("busy/")).map(({ key }) => key)).toEqual([held.key]);
  await held.release();
  expect((await ctl(["lock", "--timeout=1m", "busy", "true"])).code).toBe(0);
});

test("only on a terminal, a get that finds nothing says that the key is a prefix", async () => {
  await etcd.put("folder/a", "1");
  expect(await ctl(["get", "folder"], { isOutputTerminal: true }))
    .toMatchObject({ code: 0, out: "", error: expect.stringContaining("a prefix of 1 other key") });
  expect((await ctl(["get", "folder"])).error + (await ctl(["get", "nothing"], { isOutputTerminal: true })).error).toBe(
    "",
  );
});

test.each(["KEELSON_SECRET_FIL", "KEELSON_SECRET", "ETCD_SECRET_FILE"])("%s draws a warning", async (name) => {
  expect(await ctl(["put", "a", "b"], { environment: { ...environment, [name]: "s" } })).toMatchObject({
    code: 0,
    error: `Warning: ${name} has no effect, but looks like KEELSON_SECRET_FILE: rename or remove it\n`,
  });
});

test("the warning about KEELSON_ENDPOINTS names the variable to use", async () => {
  const { logged } = await ctl(["get", "a"], { environment: { ...environment, KEELSON_ENDPOINTS: server.url } });
  expect(logged).toMatchObject([{ level: "warn", fields: { advice: "use ETCDCTL_ENDPOINTS" } }]);
});

test("only on a terminal, history says that a key has none", async () => {
  const errorOf = async (isOutputTerminal: boolean) => (await ctl(["history", "nokey"], { isOutputTerminal })).error;
  expect([await errorOf(true), await errorOf(false)]).toEqual([expect.stringContaining("has never existed"), ""]);
  await ctl(["compaction", String(await etcd.put("a", "b"))]);
  expect(await errorOf(true)).toMatch(/has no retained history\.\nChanges before revision \d+ have been compacted/);
});

test("progress in watch -i prints one response for each watch, as etcdctl does", async () => {
  await etcd.put("progress/a", "first");
  await etcd.put("progress/b", "second");
  const revision = (await etcd.get("progress/b"))!.modRevision;
  const output = await bash(`
    await_lines() { for _ in $(seq 600); do [ "$(grep -cs "$2" watched)" = $1 ] && break; sleep 0.1; done; }
    {
      printf 'watch progress/%s --rev ${revision - 1}\\n' a b; await_lines 2 PUT
      echo progress; await_lines 2 notify
    } | k watch -i > watched 2> /dev/null
    grep notify watched`);
  expect(output).toBe(`progress notify: ${revision}\n`.repeat(2));
});

// Last, because it compacts.
test("history --prefix shows deleted keys too, however far back they are", async () => {
  const revision = await etcd.put("saga/long", "one");
  await etcd.put("saga/b", "two");
  await etcd.delete("saga/long");
  await Promise.all(Array.from({ length: 1100 }, () => etcd.put("sagas", "")));
  const linesOf = (text: string) => text.split("\n").map((line) => line.trim().split(/ +/).toSpliced(1, 1).join(" "));
  const all = [`${revision + 2} DELETE saga/long`, `${revision + 1} PUT saga/b two`, `${revision} PUT saga/long one`];
  expect(linesOf((await ctl(["history", "saga/", "--prefix"])).out)).toEqual([...all, ""]);
  const { out, error } = await ctl(["history", "saga/", "--prefix", "--limit=1", "-w", "json"]);
  const [{ time }] = JSON.parse((await ctl(["history", "saga/long", "-w", "json"])).out);
  expect(JSON.parse(out)).toEqual([{ type: "DELETE", revision: revision + 2, time, key: "saga/long" }]);
  expect(error).toContain("older");

  await ctl(["compaction", String(revision + 1)]);
  const compacted = await ctl(["history", "saga/", "--prefix", "--limit=0"]);
  expect(linesOf(compacted.out)).toEqual([...all.slice(0, 2), ""]);
  expect(compacted.error).toContain(`before revision ${revision + 1} have been compacted`);
  expect(await ctl(["history", "nothing/", "--prefix"])).toMatchObject({ code: 0, out: "" });
});

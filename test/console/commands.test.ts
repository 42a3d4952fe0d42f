/** "As command" runs as it is shown, for a user who may read only some keys. */

import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import process from "node:process";
import { utf8 } from "../../src/base/bytes.ts";
import { Auth, Inspect, KV } from "../../src/client/messages/mod.ts";
import { connect, prefixRange } from "../../src/client/mod.ts";
import { startConsole } from "../http/support.ts";
import { onPath } from "../runner/requirement.ts";
import { testWith } from "../runner/test_with.ts";
import { builtExecutable } from "../runner/mod.ts";

const KEELSON = builtExecutable();
const PASSWORD = `it's "$ecret" \\`;
const TIMEOUT_MS = 60_000;

const member = await startConsole();
const root = connect(member.url, { user: "root", password: "root" });
await root.call(Auth.userAdd, { name: "ann", password: PASSWORD });
await root.call(Auth.roleAdd, { name: "app" });
await root.call(Auth.userGrantRole, { user: "ann", role: "app" });
const permissions = [
  { permType: 0, ...prefixRange(utf8("app/")) },
  { permType: 2, key: utf8("app/theme"), range_end: utf8("c") },
  { permType: 1, ...prefixRange(utf8("drop/")) },
];
for (const perm of permissions) await root.call(Auth.roleGrantPermission, { name: "app", perm });
for (const key of ["drop/theme", "b/theme", "app/theme", "app/size"]) await root.put(key, "dark");
const ann = connect(member.url, { user: "ann", password: PASSWORD });

// The console's modules use the page's globals while they load.
const page = new URL("/console/", member.url);
Object.assign(globalThis, { location: page });
const { who } = await import("../../src/console/session.ts");
const { overview } = await import("../../src/console/cluster.ts");
const { base64, curlCall, gateway, prerequisitesOf, typescript } = await import("../../src/console/parts/command.tsx");
const history = await import("../../src/console/screens/history_commands.ts");
const { searchCommands } = await import("../../src/console/screens/keys/search_command.ts");
who.value = await ann.call(Inspect.whoAmI, {});

afterAll(async () => {
  Reflect.deleteProperty(globalThis, "location");
  await Promise.all([root.close(), ann.close()]);
  await member.stop();
});

function start(...command: string[]): Bun.Subprocess<"ignore", "pipe", "inherit"> {
  return Bun.spawn(command, { cwd: join(import.meta.dirname, "../.."), env: { PATH: process.env.PATH, PASSWORD } });
}

function shell(script: string): Promise<string> {
  const programs = 'keelson() { ETCDCTL_PASSWORD=$PASSWORD "$0" "$@"; }; curl() { command curl -s "$@"; }';
  return new Response(start("sh", "-c", `${programs}\n${script}`, KEELSON).stdout).text();
}

test("the watch of a key's history starts at the oldest revision that a compaction has left", async () => {
  expect(history.commandsOf("app/theme").keelson).toContain("--rev 1 ");
  await root.call(KV.compact, { revision: 4n });
  for await (overview.value of ann.stream(Inspect.overview, {})) break;
  const [, ...words] = history.commandsOf("app/theme").keelson!.split(" ");
  await using watch = start(KEELSON, ...words, "--password", PASSWORD);
  expect(new TextDecoder().decode((await watch.stdout.getReader().read()).value)).toStartWith("PUT\n");
}, TIMEOUT_MS);

test("a search reads only the ranges that the user may read", async () => {
  expect(await shell(searchCommands("THEME", false, [{ name: "app", permissions }]).keelson!)).toBe(
    "app/theme\nb/theme\n",
  );
  expect(searchCommands("theme", false, []).keelson).toBeUndefined();
}, TIMEOUT_MS);

testWith([onPath("curl"), onPath("jq")], "curl logs in", async () => {
  const key = base64("app/theme");
  expect(await shell(gateway("kv/range", { key }))).toContain(key);
  expect(await shell(curlCall(Inspect.history, { key }))).toContain(key);
  expect(await shell(curlCall(Inspect.search, { text: base64("theme") }, true))).toContain(key);
}, TIMEOUT_MS);

test("TypeScript logs in", async () => {
  const program = typescript('console.log((await etcd.get("app/theme")).text());');
  expect(await new Response(start(process.execPath, "-e", program).stdout).text()).toBe("dark\n");
}, TIMEOUT_MS);

test("the CA is asked for only with TLS", () => {
  expect(prerequisitesOf("curl")).toBe("Export your password as PASSWORD first.");
  page.protocol = "https:";
  const [curl, program] = [prerequisitesOf("curl"), prerequisitesOf("typescript")];
  page.protocol = "http:";
  expect(curl).toContain("CURL_CA_BUNDLE");
  expect(program).toContain("NODE_EXTRA_CA_CERTS");
});

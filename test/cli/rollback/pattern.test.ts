import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { readPatterns } from "../../../src/cli/rollback/pattern.ts";
import { type Client, connect } from "../../../src/client/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

let server: TestServer;
let etcd: Client;
let directory: string;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-pattern-"));
  server = await startServer();
  etcd = connect(`http://127.0.0.1:${server.port}`);
});
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

function run(line: string) {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}`, TMPDIR: directory };
  return runTool(line.split(" "), { program: "keelson", environment });
}

test.each([
  ["/r/*/shop/", ["/r/pods/shop/a", "/r/pods/shop/a/b", "/r//shop/"], [
    "/r/pods/shop",
    "/r/pods/shop2/a",
    "/r/a/b/shop/c",
  ]],
  ["/r/shop", ["/r/shop"], ["/r/shop2", "/r/shop/a", "/r"]],
  ["/r/*", ["/r/a", "/r/"], ["/r/a/b"]],
  ["a*b*ba", ["abba", "a-b-b-ba"], ["aba", "ab/ba", "abbac"]],
  ["a\\x2a", ["a*"], ["ab"]],
])("the pattern %s selects %j, but not %j", (text, selected, others) => {
  const { selects } = readPatterns([text]);
  expect([...selected, ...others].filter((key) => selects(utf8(key)))).toEqual(selected);
});

test("patterns restore a Terminating namespace, leave the others alone, and can be undone", async () => {
  const shop = ["namespaces/shop", "pods/shop/web", "services/specs/shop/web"].map((key) => `/registry/${key}`);
  const others = ["namespaces/shop2", "pods/blog/shop", "pods/shop2/web"].map((key) => `/registry/${key}`);
  const values = () => Promise.all([...shop, ...others].map(async (key) => (await etcd.get(key))?.text()));
  let revision = 0;
  for (const key of [...shop, ...others]) revision = await etcd.put(key, "old");
  for (const key of [...shop.slice(1), ...others]) await etcd.delete(key);
  await etcd.put(shop[0], "Terminating");
  await etcd.put("/registry/pods/blog/new", "new");
  const before = await values();

  const patterns = "--pattern /registry/namespaces/shop --pattern /registry/*/shop/ --pattern /registry/*/*/shop/";
  const { plan, planFile } = JSON.parse(
    (await run(`rollback ${patterns} --to-revision ${revision} --yes -w json`)).out,
  );
  expect(plan).toMatchObject({ create: 2, update: 1, delete: 0 });
  expect(await values()).toEqual(["old", "old", "old", undefined, undefined, undefined]);
  expect(await run(`rollback --undo ${planFile} --yes`)).toMatchObject({ code: 0 });
  expect(await values()).toEqual(before);
});

test("only the tenants whose keys the patterns change count", async () => {
  await run("namespace create t --prefix /t/ --each");
  const keys = ["/t/a/k", "/t/b/k", "/t/c/k", "/shared/a/k"];
  let revision = 0;
  for (const key of keys) revision = await etcd.put(key, "old");
  for (const key of keys) await etcd.put(key, "new");
  const rollback = (other: string) =>
    run(`rollback --pattern /t/a/ --pattern ${other} --to-revision ${revision} --yes`);
  expect((await rollback("/t/b/")).error).toContain("The change covers 2 tenants: /t/a/, /t/b/.");
  expect(await rollback("/shared/a/")).toMatchObject({ code: 0 });
  expect(await Promise.all(keys.map(async (key) => (await etcd.get(key))?.text()))).toEqual([
    "old",
    "new",
    "new",
    "old",
  ]);
});

test.each([
  ["--pattern /bad/*/", "selects every folder"],
  ["--pattern /bad/*//", "empty segment"],
  ["--pattern /bad/**/a", "one pattern for each depth"],
  ["--pattern=", "empty"],
  ["--pattern /bad/a/ --prefix /bad/", "mutually exclusive"],
  ["--pattern /bad/a/ --all", "mutually exclusive"],
  ["--pattern /bad/a/ --undo plan", "mutually exclusive"],
  ["--pattern /bad/*/b/c", "must match a whole key"],
  ["--prefix /bad/*/", "use --pattern"],
])("rollback %s changes nothing, and says why", async (flags, text) => {
  await etcd.put("/bad/a/b", "1");
  const { out, error } = await run(`rollback ${flags} --to-revision 1 --yes`);
  expect(out + error).toContain(text);
  expect((await etcd.get("/bad/a/b"))?.text()).toBe("1");
});

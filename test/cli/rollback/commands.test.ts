import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "../../../src/client/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

let server: TestServer, etcd: Client, directory: string;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-export-"));
  server = await startServer();
  etcd = connect(`http://127.0.0.1:${server.port}`);
});
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

function run(line: string, ...more: string[]) {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}`, TMPDIR: directory };
  return runTool([...line.split(" "), ...more], { program: "keelson", environment });
}

test("an export of no keys warns, and does not replace a file", async () => {
  const path = join(directory, "keys.export");
  await etcd.put("/e/a", "1");
  expect(await run("export --prefix /typo/", path)).toMatchObject({
    code: 0,
    error: expect.stringContaining("no keys"),
  });
  expect(await run("export --prefix /e/", path)).toMatchObject({ code: 0, error: "" });
  const good = readFileSync(path);
  expect(await run("export --prefix /typo/", path)).toMatchObject({
    code: 1,
    error: expect.stringContaining("was not replaced"),
  });
  expect([readFileSync(path), readdirSync(directory)]).toEqual([good, ["keys.export"]]);
});

test("a rollback from an export file names the command that reads it", async () => {
  const path = join(directory, "mistaken.export");
  await etcd.put("/m/a", "1");
  await run("export --prefix /m/", path);
  const { code, error } = await run("rollback --prefix /m/ --yes --from", path);
  expect(code).not.toBe(0);
  expect(error).toContain("keelson import FILE --prune");
});

test("a preview points out a prefix that matches nothing, or that has no final slash", async () => {
  const revision = await etcd.put("/p/a", "1");
  const preview = (prefix: string) => run(`rollback --prefix ${prefix} --to-revision ${revision}`);
  expect((await preview("/typo/")).out).toContain("no key has this prefix");
  expect(await preview("/p/")).toMatchObject({ out: expect.stringContaining("Nothing to change.\n"), error: "" });
  expect((await preview("/p")).error).toContain("also matches /p-copy/");
});

test("--all prints the command that restores namespace definitions", async () => {
  await run("namespace create acme --prefix /acme/");
  const revision = await etcd.put("/acme/a", "1");
  await run("del --prefix", "");
  const { out } = await run(`rollback --all --to-revision ${revision} --yes`);
  const [, line] = /definitions are not restored\.\nTo restore.*\n {2}keelson (.*)\n/.exec(out)!;
  expect((await run("namespace get acme")).code).toBe(1);
  await run(line, "--yes");
  expect((await run("namespace get acme")).code).toBe(0);
});

/** Arguments that etcdctl refuses, and whose intent `keelson` infers. */

import { afterAll, expect, test } from "bun:test";
import { startServer } from "../http/support.ts";
import { runTool } from "./tool.ts";

const server = await startServer();
afterAll(() => server.stop());

function run(line: string, program: "keelson" | "etcdctl" = "keelson") {
  return runTool([...line.split(" "), "--endpoints", server.url, "--command-timeout", "60s"], { program });
}

test("a lease's TTL may be a duration", async () => {
  expect((await run("lease grant 10s")).out).toContain("TTL(10s)");
  expect((await run("lease grant 1m30.5s")).out).toContain("TTL(91s)");
  expect((await run("lease grant 10x")).error).toContain("bad TTL");
  expect((await run("lease grant 10s", "etcdctl")).error).toContain("bad TTL");
});

test("a member may be named by its name, and an unknown one lists those that exist", async () => {
  const [id, , name] = (await run("member list")).out.split(", ");
  expect((await run(`member update ${name} --peer-urls http://127.0.0.1:1`)).out).toContain(`${id} updated`);
  const unknown = await run("member remove db1");
  expect([unknown.code, unknown.error]).toEqual([
    1,
    expect.stringMatching(new RegExp(`member not found\n.*\n  ${id}  ${name}\n`)),
  ]);
  expect((await run(`member remove ${name}`, "etcdctl")).error).toContain("bad member ID arg");
});

test("a path names a backup as it does for a member, and a bare name is told its URL", async () => {
  expect((await run("backup list --from ./backups")).error).toContain("there is no directory");
  expect((await run("backup list --from backups")).error).toContain(`Did you mean ${Bun.pathToFileURL("backups")}?`);
});

test("a directory in place of a snapshot's file is refused before the download", async () => {
  for (const path of ["docs", "missing/"]) {
    expect((await run(`snapshot save ${path}`)).error).toContain("is a directory");
  }
});

test("--port is pointed to --endpoints, not to a flag with a similar spelling", async () => {
  expect((await run("get a --port 3000")).error).toContain("Did you mean --endpoints HOST:PORT?");
});

test.each([
  ["gateway start --port 3", "--listen-addr"],
  ["grpc-proxy start --port 3", "--listen-addr"],
  ["dev --host x", "--port"],
])("%s is pointed to the command's own %s", async (line, flag) => {
  expect((await run(line)).error).toContain(`Did you mean ${flag} `);
});

/** What curl gets without a token from a member with a secret and a guest role. */

import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newSecret } from "../../src/transport/tls/mod.ts";
import { freePorts } from "../harness/free_ports.ts";
import { execute } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/mod.ts";

let directory: string;
let member: Process;
let url: string;

afterEach(async () => {
  await member.stop("SIGTERM", 10_000);
  rmSync(directory, { recursive: true });
});

async function start(...flags: string[]): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), "keelson-visitors-"));
  member = new Process(join(directory, "member.log"));
  writeFileSync(join(directory, "secret"), newSecret(), { mode: 0o600 });
  const [client, peer] = (await freePorts(2)).map((port) => `https://localhost:${port}`);
  url = client;
  member.launch([
    ...[builtExecutable(), "--secret-file=secret", "--auth-guest-role=guest", "--http-keys"],
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, ...flags],
  ], { directory });
  await member.logs("now serving peer/client/metrics");
  await execute(builtExecutable(), ["cert", "issue", "ann", "--secret-file=secret", "--out=.", "--generation=0"], {
    directory,
  });
}

async function asRoot(command: string): Promise<string> {
  const args = [...command.split(" "), "--secret-file=secret", `--endpoints=${url}`];
  return (await execute(builtExecutable(), args, { directory })).stdout;
}

async function curl(path: string, ...flags: string[]): Promise<string> {
  const args = ["-si", "-m10", "--noproxy", "*", "--cacert", "ca.crt", ...flags, url + path];
  return (await execute("curl", args, { directory })).stdout;
}

test.each([0, 1])("with %d front threads, a client certificate over HTTP is told why it is no login", async (count) => {
  await start(`--front-threads=${count}`);
  const json = ["--json", '{"key":"YQ=="}'];
  const certificate = ["--cert", "ann.crt", "--key", "ann.key"];
  const calls = ["/v3/kv/put", "/etcdserverpb.KV/Range", "/etcdserverpb.Lease/LeaseGrant"];
  for (const [path, ...flags] of [["/kv/a"], ["/kv/a?watch"], ...calls.map((path) => [path, ...json])]) {
    expect(await curl(path, ...flags)).toContain('user name is empty"');
    expect(await curl(path, ...flags, ...certificate)).toContain("a login only over gRPC");
  }
  // Patroni logs in with its password only after this exact message.
  expect(await curl(calls[0], ...json, ...certificate)).toContain('"message":"etcdserver: user name is empty"');
  expect(await curl("/kv/a", "--http1.1", ...certificate)).toMatch(/ 401 .*only over gRPC.*"USER_NAME_IS_EMPTY"/s);
}, 60_000);

test("`auth disable` is refused, so a visitor stays a guest", async () => {
  await start();
  for (const command of ["put p public", "put a private", "role add guest", "role grant-permission guest read p"]) {
    await asRoot(command);
  }
  const args = ["auth", "disable", "--secret-file=secret", `--endpoints=${url}`];
  expect((await execute(builtExecutable(), args, { directory })).stderr).toContain("--secret-file, --auth-guest-role");
  expect(await curl("/kv/p")).toEndWith("public");
  expect(await curl("/kv/a", "-H", "Authorization: any")).toContain('"status":401');
  expect(await curl("/kv/p", "-XPUT", "-dx")).toContain('"status":401');
  expect(await asRoot("status")).toContain("Healthy");
}, 60_000);

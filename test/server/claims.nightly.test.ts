/** Idempotency keys across real members and gRPC proxies. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { builtExecutable } from "../runner/mod.ts";

const KEELSON = builtExecutable();
const directory = mkdtempSync(join(tmpdir(), "keelson-claims-"));
const urls = (await freePorts(8)).map((port) => `http://127.0.0.1:${port}`);
const [members, peers, proxies] = [urls.slice(0, 3), urls.slice(3, 6), urls.slice(6)];
const start = (line: string) => Bun.spawn([KEELSON, ...line.split(" ")], { cwd: directory, stderr: "ignore" });
const processes = [
  ...members.map((url, i) =>
    start(
      `--name m${i} --listen-client-urls ${url} --advertise-client-urls ${url} --listen-peer-urls ${peers[i]} ` +
        `--initial-advertise-peer-urls ${peers[i]} --initial-cluster ${peers.map((one, n) => `m${n}=${one}`)}`,
    )
  ),
  ...proxies.map((url, i) => start(`grpc-proxy start --endpoints ${members[i]} --listen-addr ${new URL(url).host}`)),
];
afterAll(async () => {
  for (const each of processes) each.kill("SIGKILL");
  await Promise.all(processes.map(({ exited }) => exited));
  rmSync(directory, { recursive: true });
});

async function put(url: string, key: string): Promise<{ status: number; prefix: string | null }> {
  const response = await fetch(`${url}/etcdserverpb.KV/Put`, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": key },
    body: JSON.stringify({ key: btoa("once") }),
  });
  await response.arrayBuffer();
  return { status: response.status, prefix: response.headers.get("idempotency-prefix") };
}

async function untilServing(): Promise<void> {
  for (const url of [...members, ...proxies]) {
    await until(() => put(url, crypto.randomUUID()).then(({ status }) => status === 200, () => false));
  }
}

test("a key from one proxy passes once, at whichever proxy or member", async () => {
  await untilServing();
  const { prefix } = await put(proxies[0], "first");
  for (const [index, at] of [...proxies, members[2]].entries()) {
    expect((await put(at, `${prefix}${index}`)).status).toBe(200);
    for (const next of [...proxies, members[2]]) expect((await put(next, `${prefix}${index}`)).status).toBe(503);
  }
}, 60_000);

test("a stopping member still decides about its keys while clients may use its prefix", async () => {
  await untilServing();
  const { prefix } = await put(members[2], "last");
  processes[2].kill("SIGTERM");
  await Bun.sleep(1800);
  expect((await put(members[0], `${prefix}late`)).status).toBe(200);
  expect((await put(members[1], `${prefix}late`)).status).toBe(503);
  await processes[2].exited;
}, 60_000);

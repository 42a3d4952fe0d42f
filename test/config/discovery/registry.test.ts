/** Members that discover each other through a registry, which a real member serves. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { joinRegistry } from "../../../src/config/discovery/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";

let server: TestServer;
let client: Client;
beforeAll(async () => {
  server = await startServer();
  client = connect(server.url);
});
afterAll(async () => {
  client.close();
  await server.stop();
});

function join(token: string, id: string, listing = `m${id}=http://10.0.0.${id}:2380`): Promise<string> {
  const parts = { client, token, requestTimeoutMs: 5000, clock: systemClock, log: silentLogger };
  return joinRegistry(parts, { id, listing });
}

test("members wait until there are as many as the registry asks for, and all find the same cluster", async () => {
  await client.put("/_etcd/registry/three/_config/size", "3");
  const first = join("three", "1");
  const second = join("three", "2");
  const isOver = Promise.race([first, second]).then(() => true);
  while ((await client.list("/_etcd/registry/three/members/")).length < 2) await Bun.sleep(2);
  expect(await Promise.race([isOver, Bun.sleep(20)])).toBeUndefined();
  const found = await Promise.all([first, second, join("three", "3")]);
  expect(found[0].split(",").sort()).toEqual([
    "m1=http://10.0.0.1:2380",
    "m2=http://10.0.0.2:2380",
    "m3=http://10.0.0.3:2380",
  ]);
  expect([found[1], found[2]]).toEqual([found[0], found[0]]);
  // An interrupted member finds its registration again. An additional member is refused.
  expect(await join("three", "2")).toBe(found[0]);
  await expect(join("three", "4")).rejects.toThrow(
    "failed to join discovery cluster (discovery: cluster is full; do not",
  );
});

test("without a size there is no cluster to wait for", async () => {
  await expect(join("none", "1")).rejects.toThrow(
    "failed to join discovery cluster (discovery: size key not found: write it to /_etcd/registry/none/_config/size)",
  );
  for (const size of ["x", "0", "-1", "2.5"]) {
    await client.put("/_etcd/registry/bad/_config/size", size);
    await expect(join("bad", "1")).rejects.toThrow("discovery: size key is bad");
  }
  expect(await client.list("/_etcd/registry/bad/members/")).toEqual([]);
});

test("a listing that is none does not become a cluster", async () => {
  await client.put("/_etcd/registry/odd/_config/size", "2");
  await client.put("/_etcd/registry/odd/members/7", "nonsense");
  await client.put("/_etcd/registry/odd/members/8", "eight=ftp://x");
  await expect(join("odd", "1")).rejects.toThrow("discovery: invalid peer URL");
});

/** What the proxy serves from memory does not outlive the key, the token or the permission. */

import { afterEach, beforeEach, expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import type { Client } from "../../../../src/client/mod.ts";
import { connect } from "../../../../src/client/grpc/mod.ts";
import { Auth } from "../../../../src/client/messages/mod.ts";
import { CACHE_TTL_MS } from "../../../../src/server/proxy/grpc/range_cache.ts";
import { until } from "../../../harness/until.ts";
import { ask, startServer, type TestServer } from "../../../http/support.ts";
import { startProxy, type TestProxy } from "./support.ts";

let member: TestServer;
let proxy: TestProxy;
let root: Client;
let nowMs: number;

beforeEach(async () => {
  nowMs = 0;
  member = await startServer();
  proxy = await startProxy(member.url, { leasingPrefix: "leasing/", nowMs: () => nowMs });
  root = connect(member.url, { user: "root", password: "root" });
  await root.put("key", "secret");
  await root.call(Auth.roleAdd, { name: "reader" });
  await root.call(Auth.roleGrantPermission, { name: "reader", perm: { key: utf8("key") } });
  for (const [user, role] of [["root", "root"], ["ann", "reader"]]) {
    await root.call(Auth.userAdd, { name: user, password: user });
    await root.call(Auth.userGrantRole, { user, role });
  }
});

afterEach(async () => {
  root.close();
  await proxy.stop();
  await member.stop();
});

/** The value of the key through the proxy, or the error. */
async function read(serializable: boolean, token?: string): Promise<string> {
  const headers: Record<string, string> = token === undefined ? {} : { authorization: token };
  const body = JSON.stringify({ key: btoa("key"), serializable });
  const response = await ask(proxy.doors.url, "/v3/kv/range", { method: "POST", body, headers });
  const { kvs, message } = JSON.parse(response.body) as { kvs?: { value: string }[]; message?: string };
  return message ?? (kvs === undefined ? "no key" : atob(kvs[0].value));
}

const CHANGES = {
  "the key is deleted": [() => root.delete("key"), "no key"],
  "the user is deleted": [() => root.call(Auth.userDelete, { name: "ann" }), "etcdserver: invalid auth token"],
  "the role is revoked": [
    () => root.call(Auth.userRevokeRole, { name: "ann", role: "reader" }),
    "etcdserver: permission denied",
  ],
} as const;

test.each(Object.entries(CHANGES))("a cached response ends after %s", async (_, [change, outcome]) => {
  await root.call(Auth.enable, {});
  const { token } = await root.call(Auth.authenticate, { name: "ann", password: "ann" });
  expect(await read(true, token)).toBe("secret");
  await change();
  expect(await read(true, token)).toBe("secret");
  nowMs += CACHE_TTL_MS;
  expect(await read(true, token)).toBe(outcome);
});

test.each([
  ["authentication is enabled", () => root.call(Auth.enable, {}), "etcdserver: user name is empty"],
  ["the key is deleted at a member", () => root.delete("key"), "no key"],
])("an anonymous client gets neither a cached nor an owned key after %s", async (_, change, outcome) => {
  await until(
    async () => await read(false) === "secret" && await root.get("leasing/key") !== undefined,
    "the key is owned",
  );
  expect(await read(true)).toBe("secret");
  await change();
  nowMs += CACHE_TTL_MS;
  expect([await read(true), await read(false)]).toEqual([outcome, outcome]);
});

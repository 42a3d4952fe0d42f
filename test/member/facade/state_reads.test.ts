/** Reads that take several steps, while their user's permissions change. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../../src/base/limits.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Inspect } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { TestMember } from "../../harness/member.ts";
import { enableAccess, logIn, permissionOf } from "../../harness/users.ts";

const KEY_COUNT = 3 * JOB_STEP_BUDGET;
const ALL = { key: utf8("a"), rangeEnd: utf8("b"), keysOnly: true };

test("a long read succeeds after its user has lost another permission, and is denied after the one that it needs", async () => {
  const server = await TestMember.start();
  for (let first = 0; first < KEY_COUNT; first += 128) {
    const success = Array.from({ length: 128 }, (_, i) => ({
      request: { case: "requestPut" as const, value: { key: utf8(`a${first + i}`) } },
    }));
    await server.call(KV.method.txn, { success });
  }
  await enableAccess(server, { ann: ["r a-b", "r x"] });
  const ann = await logIn(server, "ann");
  const { auth } = server.member.keyspace;

  /** The results of three reads, which have begun and not ended when the permission is revoked. */
  async function readWhileRevoking(permission: string): Promise<string[]> {
    let endedCount = 0;
    const calls = [
      server.startCall(KV.method.range, ALL, ann),
      server.startCall(KV.method.txn, { success: [{ request: { case: "requestRange", value: ALL } }] }, ann),
      server.startCall(Inspect.method.listFolder, { prefix: utf8("a"), limit: 1000n }, ann),
    ].map(({ response }) => response.then(() => "done", ({ message }) => message).finally(() => endedCount++));
    await server.clock.turn();
    const { key, rangeEnd } = permissionOf(permission);
    expect([auth.revokePermission("ann", key, rangeEnd), endedCount]).toEqual([undefined, 0]);
    return await server.clock.run(Promise.all(calls));
  }

  expect(await readWhileRevoking("r x")).toEqual(["done", "done", "done"]);
  // A folder lists only the keys that its caller may read.
  const denied = "etcdserver: permission denied";
  expect(await readWhileRevoking("r a-b")).toEqual([denied, denied, "done"]);
  await server.stop();
});

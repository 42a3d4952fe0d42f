/** The first read of `observe` at a member that is at one of its limits. */
import { expect, test } from "bun:test";
import { connect } from "../../src/client/mod.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { ownError, pathOf, tryLater } from "../../src/transport/rpc/call/mod.ts";
import { startDoors } from "../http/support.ts";

test.concurrent.each(
  [
    ["GUEST_LIMIT_EXCEEDED", false, "INVALID_REQUEST"],
    ["TOO_MANY_CONNECTIONS", false, "INVALID_REQUEST"],
    ["RATE_LIMIT_EXCEEDED", false, "INVALID_REQUEST"],
    ["CONNECTION_LIMIT_EXCEEDED", true, "INVALID_REQUEST"],
    ["CONNECTION_LIMIT_EXCEEDED", false, "CONNECTION_LIMIT_EXCEEDED"],
  ] as const,
)("after %s, with waitsForReady: %p, observe ends with %s", async (limit, waitsForReady, reason) => {
  // The second error is final, and shows that there was another read.
  const errors = [tryLater(limit), ownError("INVALID_REQUEST")];
  const server = await startDoors([{
    kind: "unary",
    path: pathOf(KV.method.range),
    handle: () => Promise.reject(errors.shift()),
  }]);
  const client = connect(server.url);
  expect(await client.observe("config/", { waitsForReady }).catch((error) => error.reason)).toBe(reason);
  await client.close();
  await server.stop();
});

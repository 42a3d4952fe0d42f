import { expect, test } from "bun:test";
import { Budget } from "../../../src/transport/admission/mod.ts";
import type { ServiceMethod } from "../../../src/api/service.ts";
import { LocalClient, LocalServices } from "../../../src/api/services/local_client.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/base/bytes.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { LocalUnaryCall } from "../../../src/transport/rpc/call/local.ts";
import { ManualClock } from "../../transport/rpc/clock.ts";

const KEY = utf8("lock/1");

function start() {
  const clock = new ManualClock(), deletes = { count: 0 };
  const method: ServiceMethod = {
    kind: "unary",
    path: "/etcdserverpb.KV/DeleteRange",
    access: "request",
    handle: (call) => (deletes.count++, call.reply(EMPTY_BYTES)),
  };
  const call = new LocalUnaryCall({ ...method, handle() {} }, { budget: new Budget().share("10.0.0.1:1") });
  return { clock, deletes, client: new LocalClient(new LocalServices([method], clock, true), call, ANONYMOUS) };
}

test("a request waits for its client's turn", async () => {
  const { clock, deletes, client } = start();
  void client.deleteKey(KEY);
  expect(deletes.count).toBe(0);
  await clock.settle();
  expect(deletes.count).toBe(1);
});

import { expect, test } from "bun:test";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { LocalClient } from "../../../src/api/services/local_client.ts";
import { LocalServices } from "../../../src/api/services/mod.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/base/bytes.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { LocalUnaryCall, type UnaryMethod } from "../../../src/transport/rpc/call/local.ts";
import { ManualClock } from "../../transport/rpc/clock.ts";

const KEY = utf8("lock/1");

function start() {
  const clock = new ManualClock();
  const deletes = { count: 0 };
  const method: UnaryMethod = {
    kind: "unary",
    path: "/etcdserverpb.KV/DeleteRange",
    handle: (call) => (deletes.count++, call.reply(EMPTY_BYTES)),
  };
  const call = new LocalUnaryCall({ ...method, handle() {} }, { budget: new Budget().share("10.0.0.1:1") });
  const local = LocalServices.ofProxy([method], clock);
  return { clock, deletes, client: new LocalClient({ local, call, caller: ANONYMOUS, bytes: EMPTY_BYTES }) };
}

test("a request waits for its client's turn", async () => {
  const { clock, deletes, client } = start();
  void client.call(KV.method.deleteRange, { key: KEY });
  expect(deletes.count).toBe(0);
  await clock.settle();
  expect(deletes.count).toBe(1);
});

import { expect, test } from "bun:test";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { LongOperations } from "../../../src/api/inspect/progress.ts";
import { LocalStreamCall } from "../../../src/transport/rpc/call/local.ts";
import { ManualClock } from "../../transport/rpc/clock.ts";

test("an IPv6 host does not get more searches by rotating its address", async () => {
  let startedCount = 0;
  const works = new LongOperations({ runJob: () => void startedCount++ }, new ManualClock());
  const search = (peer: string) => {
    const method = { kind: "server_streaming", path: "/search", handle() {} } as const;
    const call = new LocalStreamCall(method, { peer, budget: new Budget().share(peer) });
    return works.run(call, [].values()).next();
  };
  for (let i = 1; i <= 4; i++) void search(`[2001:db8::${i}]:1000`);
  await expect(search("[2001:db8::5]:1000")).rejects.toThrow("too many searches");
  expect(startedCount).toBe(4);
  void search("[2001:db8:0:1::1]:1000");
  expect(startedCount).toBe(5);
});

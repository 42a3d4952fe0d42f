import { expect, test } from "bun:test";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { LongOperations } from "../../../src/api/inspect/progress.ts";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import type { StateFacade } from "../../../src/member/mod.ts";
import { LocalStreamCall } from "../../../src/transport/rpc/call/local.ts";
import { ManualClock } from "../../transport/rpc/clock.ts";

test("an IPv6 host does not get more searches by rotating its address", () => {
  const works = new LongOperations({ runJob() {} } as unknown as StateFacade, new ManualClock());
  const search = (peer: string) => {
    const method = { kind: "server_streaming", path: "/search", handle() {} } as const;
    const call = new LocalStreamCall(method, { peer, budget: new Budget().share(peer) });
    works.run(call, [].values(), { isNews: () => false, encode: () => EMPTY_BYTES });
  };
  for (let i = 1; i <= 4; i++) search(`[2001:db8::${i}]:1000`);
  expect(() => search("[2001:db8::5]:1000")).toThrow("too many searches");
  expect(() => search("[2001:db8:0:1::1]:1000")).not.toThrow();
});

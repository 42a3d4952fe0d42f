import { expect, test } from "bun:test";
import { Budget } from "../../../../src/transport/admission/mod.ts";
import { type CentralOptions, OwnCentral } from "../../../../src/http/routes/central/central.ts";
import { Code, type Method, RpcError } from "../../../../src/transport/rpc/call/mod.ts";
import { ManualClock } from "../../../transport/rpc/clock.ts";

const WRONG_PASSWORD: Method = {
  kind: "unary",
  path: "/etcdserverpb.Auth/Authenticate",
  handle: (call) => call.fail(Code.INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password"),
};

test("an IPv6 host does not escape the login throttle by rotating its address", async () => {
  const options = { clock: new ManualClock(), methods: [WRONG_PASSWORD], status: { conditions: () => [] } };
  const central = new OwnCentral(options as unknown as CentralOptions);
  const logIn = (peer: string, name: string) =>
    central.logIn({ name, password: "guess" }, { peer, budget: new Budget().share(peer) })
      .catch((error: RpcError) => error.code);
  for (let i = 1; i <= 20; i++) await logIn(`[2001:db8::${i}]:1000`, `user${i}`);
  expect(await logIn("[2001:db8::ffff]:1000", "another")).toBe(Code.RESOURCE_EXHAUSTED);
  expect(await logIn("[2001:db8:0:1::1]:1000", "another")).toBe(Code.UNAUTHENTICATED);
});

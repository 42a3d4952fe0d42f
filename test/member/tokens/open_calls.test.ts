import { expect, test } from "bun:test";
import { OpenCalls } from "../../../src/member/tokens/open_calls.ts";

test("a logout looks only at the calls of its own login, and closed calls are dropped", () => {
  const calls = new OpenCalls();
  let lookCount = 0;
  for (let index = 0; index < 1000; index++) {
    const call = {
      get isClosed() {
        lookCount++;
        return index % 2 === 1;
      },
    };
    calls.add(call, { token: `secret.${index}` });
  }
  lookCount = 0;
  expect([calls.ofLogin(501), lookCount]).toEqual([[{ token: "secret.500" }], 1]);
  expect(calls.all()).toHaveLength(500);
});

import { expect, test } from "bun:test";
import { LOGIN_FREE_FAILURES, LoginAttempts } from "../../../src/transport/admission/login_attempts.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

test("an attempt that the member refused for its load neither counts nor clears earlier failures", () => {
  const attempts = new LoginAttempts(new SimulatedClock());
  const keys = ["as root"];
  for (let i = 0; i < LOGIN_FREE_FAILURES; i++) attempts.failed(keys);
  attempts.withdraw(keys);
  expect(attempts.waitMs(keys)).toBe(0);
  attempts.failed(keys);
  expect(attempts.waitMs(keys)).toBe(1000);
});

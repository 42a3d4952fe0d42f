import { afterEach, expect, test } from "bun:test";
import { WriteGivenUp } from "../../../../src/io/disk.ts";
import { silentLogger } from "../../../../src/io/log.ts";
import { logFaultsTo, reportFault } from "../../../../src/transport/rpc/call/faults.ts";

afterEach(() => logFaultsTo(silentLogger));

test("a call that a stop has ended is not logged as a bug, but an exception is", () => {
  const logged: unknown[] = [];
  logFaultsTo({ ...silentLogger, error: (_, fields) => void logged.push(fields?.error) });
  const bug = new TypeError("a bug");
  for (const reason of [new WriteGivenUp("the member is stopped"), bug]) reportFault(reason);
  expect(logged).toEqual([bug]);
});

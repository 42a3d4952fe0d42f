import { expect, test } from "bun:test";
import type { MemberError, Settle } from "../../../src/member/common/mod.ts";
import type { Requests } from "../../../src/member/loop/mod.ts";
import { AttributePublication } from "../../../src/member/startup/publication.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

/** A member that is far behind, so that each of its proposals is refused at once. */
function behind() {
  const [clock, log] = [new SimulatedClock(), new RecordingLog()];
  const tasks = new TaskGroup(clock);
  const proposals = { count: 0, error: "too_many_requests" as MemberError | undefined };
  const propose = (_operation: number, _body: Uint8Array, settle: Settle): void => {
    if (++proposals.count > 10_000) throw new Error("the retries do not wait");
    settle(undefined, proposals.error);
  };
  const requests = { propose } as unknown as Requests;
  const identity = { memberId: 1n, clusterId: 2n, name: "m1", clientUrls: [] };
  return {
    clock,
    tasks,
    log,
    proposals,
    publication: new AttributePublication({ ...identity, tasks, log, requests, timeoutMs: 7000 }),
  };
}

test("a refused publication waits between tries, logs little, and succeeds once the member has caught up", async () => {
  const { clock, log, proposals, publication } = behind();
  const published = publication.run();
  // Without a pause, all retries would run before the next iteration of the event loop.
  await new Promise(setImmediate);
  expect(proposals.count).toBe(1);
  await clock.advance(60_000);
  expect(proposals.count).toBeWithin(60, 300);
  expect(log.with("failed to publish").length).toBeWithin(1, 10);
  proposals.error = undefined;
  await clock.advance(1000);
  await published;
  expect(log.with("published local member").length).toBe(1);
});

test("a stop ends the wait and leaves no timer", async () => {
  const { clock, tasks, publication } = behind();
  const failure = publication.run().catch((error: Error) => error.message);
  await clock.advance(100);
  tasks.stop(new Error("the member is stopped"));
  expect(await failure).toBe("the member is stopped");
  expect(clock.timerCount).toBe(0);
});

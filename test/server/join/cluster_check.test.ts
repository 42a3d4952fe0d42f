import { expect, test } from "bun:test";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import type { RunningCluster } from "../../../src/server/join/cluster.ts";
import { ClusterCheck } from "../../../src/server/join/cluster_check.ts";
import type { ClusterMember } from "../../../src/cluster/membership/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const OWN = 5n;
const OTHER = 6n;

/** What an endpoint does: responds with a cluster ID, refuses connections, or never responds. */
type Endpoint = bigint | "down" | "silent";

async function check(endpoints: Record<string, Endpoint>, memberCount = 1) {
  const clock = new SimulatedClock();
  const log = new RecordingLog();
  const seen = { isServing: false, failure: "", requestCount: 0, openCount: 0 };
  const reach = (endpoint: string) => {
    seen.openCount++;
    const members = () => {
      seen.requestCount++;
      const clusterId = endpoints[endpoint];
      if (clusterId === "silent") return new Promise(() => {});
      return clusterId === "down"
        ? Promise.reject(new EtcdError("UNAVAILABLE", "refused"))
        : Promise.resolve({ clusterId, members: member.members });
    };
    return { members, close: () => void seen.openCount-- } as unknown as RunningCluster;
  };
  const member = { clusterId: OWN, members: new Array<ClusterMember>(memberCount) };
  const onFailure = ({ message }: Error) => void (seen.failure = message);
  const running = new ClusterCheck({
    tasks: new TaskGroup(clock),
    log,
    endpoints: Object.keys(endpoints),
    reach,
    member,
    onFailure,
  });
  void running.firstAttempt.then(() => seen.isServing = true);
  await clock.advance(2100);
  return { seen, clock, log };
}

test.each<[Record<string, Endpoint>]>([[{ a: OTHER }], [{ a: "down", b: OTHER }], [{ a: "silent", b: OTHER }]])(
  "a member of another cluster is refused, with both remedies (%#)",
  async (endpoints) => {
    const { seen } = await check(endpoints, 3);
    expect(seen).toMatchObject({ isServing: false, openCount: 0 });
    expect(seen.failure).toMatch(
      /belongs to cluster 5, but --join . is cluster 6: .* move the data directory .* remove --join/,
    );
  },
);

test("one endpoint of the member's own cluster is enough, and ends the check", async () => {
  const { seen, clock } = await check({ a: OTHER, b: "silent", c: OWN }, 3);
  await clock.advance(60_000);
  expect(seen).toEqual({ isServing: true, failure: "", requestCount: 3, openCount: 0 });
});

test.each<[Endpoint]>([["down"], ["silent"]])("a member starts while --join is %s", async (a) => {
  const { seen, clock } = await check({ a });
  expect(seen).toMatchObject({ isServing: true, failure: "" });
  await clock.advance(600_000);
  expect(seen.requestCount).toBeLessThan(30);
});

test.each([[1, true], [3, false]])("a late mismatch in a cluster of %d stops the member: %p", async (count, stops) => {
  const endpoints: Record<string, Endpoint> = count === 1 ? { a: "down", itself: OWN } : { a: "down" };
  const { seen, clock, log } = await check(endpoints, count);
  endpoints.a = OTHER;
  await clock.advance(30_000);
  expect([seen.failure !== "", log.lines.some(({ level }) => level === "error")]).toEqual([stops, !stops]);
});

import { expect, test } from "bun:test";
import { SimulatedCluster } from "../../harness/cluster.ts";

test("a key counts as claimed only if the member that it names says so", async () => {
  const cluster = await SimulatedCluster.start(3);
  const owner = await cluster.untilLeader();
  const [other] = cluster.others(owner);
  const { id, claimRelay } = owner.running;
  claimRelay.onClaim((key) => key === "new");
  const claim = (key: string) => cluster.wait(other.running.claimRelay.send(id, key));
  expect([await claim("new"), await claim("seen")]).toEqual([true, false]);
  await cluster.stop(owner);
  expect(await claim("new")).toBe(false);
  await cluster.stopAll();
});

import { create } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { lastRenewals } from "../../../src/api/inspect/last_renewals.ts";
import { LastRenewalsRequestSchema } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";

test("the latest renewal at any member is reported, and a member that is down is named", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [first, second] = cluster.others(leader);
  await cluster.grant(leader, 7n, 600);
  for (const { name, running } of [first, second]) {
    await cluster.wait(new Promise<void>((resolve) => cluster.clock.after(1000, resolve)));
    running.facade.leases.noteRenewal(7n, { user: `client of ${name}`, address: "10.0.0.1" });
  }
  const request = create(LastRenewalsRequestSchema, { ids: [7n, 8n] });
  const ask = () => cluster.wait(lastRenewals(request, { member: leader.running }));
  const renewalsAt = ({ name }: typeof first) => [{ id: 7n, user: `client of ${name}`, member: name }];
  expect(await ask()).toMatchObject({ renewals: renewalsAt(second), unheardMembers: [] });
  await cluster.stop(second);
  expect(await ask()).toMatchObject({ renewals: renewalsAt(first), unheardMembers: [second.name] });
  await cluster.stopAll();
});

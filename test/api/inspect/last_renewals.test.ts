import { create } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { lastRenewals } from "../../../src/api/inspect/last_renewals.ts";
import { INSPECT_PAGE_MAX } from "../../../src/base/limits.ts";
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

test("a full page of leases is looked up, and a request with more is refused", async () => {
  const cluster = await SimulatedCluster.start(1);
  const leader = await cluster.untilLeader();
  const last = BigInt(INSPECT_PAGE_MAX);
  await cluster.grant(leader, last, 600);
  leader.running.facade.leases.noteRenewal(last, { user: "ann", address: "10.0.0.1" });
  const ask = (length: number) => {
    const ids = Array.from({ length }, (_, i) => BigInt(i + 1));
    return lastRenewals(create(LastRenewalsRequestSchema, { ids }), { member: leader.running });
  };
  expect(await cluster.wait(ask(INSPECT_PAGE_MAX))).toMatchObject({ renewals: [{ id: last }] });
  await expect(ask(INSPECT_PAGE_MAX + 1)).rejects.toMatchObject({
    message: expect.stringContaining("at most 1000 leases"),
  });
  await cluster.stopAll();
});

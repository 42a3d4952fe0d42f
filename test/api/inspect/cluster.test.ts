import { expect, spyOn, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { Inspect, type OverviewResponse, Role } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/call.ts";
import { startStream, type StreamMethod } from "../../../src/transport/rpc/call/local.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { TestStream } from "../../harness/member.ts";
import { servicesOf } from "../../harness/services.ts";

const { method } = Inspect;

function openOverview(cluster: SimulatedCluster, { running }: ClusterMember) {
  const methods = servicesOf(running, cluster.clock);
  const found = methods.find(({ path }) => path === "/keelson.v1.Inspect/Overview") as StreamMethod;
  const { input, output } = method.overview;
  return new TestStream(cluster.clock, startStream(found, toBinary(input, create(input))), input, output);
}

const shown = ({ members }: OverviewResponse) =>
  members.map(({ name, role, isUp, problem }) => `${name} ${isUp ? Role[role].toLowerCase() : problem}`);

test("any member tells how all are; one that stops is a problem with a remedy, and so is a quorum that is lost", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [witness, other] = cluster.others(leader);
  const stream = openOverview(cluster, witness);
  const until = async (isSo: (response: OverviewResponse) => boolean): Promise<OverviewResponse> => {
    for (let i = 0; i < 50; i++) {
      const response = (await cluster.wait(stream.receive()))!;
      if (isSo(response)) return response;
    }
    throw new Error("the overview never says so");
  };
  const healthy = await until(({ members }) => members.every(({ isUp }) => isUp));
  expect(healthy).toMatchObject({
    summary: "Healthy: 3 of 3 members up, tolerates 1 failure",
    isServing: true,
    findings: [],
  });
  expect(shown(healthy).filter((line) => line.endsWith(" leader"))).toHaveLength(1);

  await cluster.stop(other);
  const without = await until(({ findings }) => findings.length > 0);
  expect(without.summary).toBe("Degraded: 2 of 3 members up, no fault tolerance");
  expect(without.findings).toMatchObject([{ about: other.name, what: "is unreachable" }]);
  expect(without.findings[0].remedy).toContain("restart it");

  await cluster.stop(leader);
  const lost = await until(({ isServing }) => !isServing);
  expect(lost.summary).toStartWith("Quorum lost: 1 of 3 members up, 2 needed; missing: ");
  stream.call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  await cluster.stopAll();
});

test("the overview promises no fault tolerance while two followers cannot connect", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [a, b] = cluster.others(leader);
  cluster.network.isolate(a.running.id, [b.running.id]);
  const { summary, findings } = (await cluster.wait(openOverview(cluster, leader).receive()))!;
  expect(summary).toStartWith("Degraded: 3 of 3 members up, no fault tolerance");
  expect(findings.map(({ code }) => code)).toEqual(["PEERS_UNREACHED", "PEERS_UNREACHED"]);
  await cluster.stopAll();
});

test("two leaders are reported only if they last", async () => {
  const cluster = await SimulatedCluster.start(3);
  const [witness, other] = cluster.others(await cluster.untilLeader());
  const member = witness.running;
  const stateOf = member.stateOf.bind(member);
  let claimCount = 1;
  spyOn(member, "stateOf").mockImplementation(async (id) => {
    const state = await stateOf(id);
    return state && id === other.running.id && claimCount-- > 0 ? { ...state, leaderId: id } : state;
  });
  const stream = openOverview(cluster, witness);
  expect((await cluster.wait(stream.receive()))!.summary).toStartWith("Healthy");
  claimCount = Infinity;
  expect((await cluster.wait(stream.receive()))!.summary).toStartWith("Unhealthy: two leaders");
  await cluster.stopAll();
});

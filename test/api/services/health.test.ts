import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { checkMember, healthService } from "../../../src/api/services/mod.ts";
import {
  Health,
  HealthCheckRequestSchema,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from "../../../src/gen/grpc/health/v1/health_pb.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import type { UnaryCall } from "../../../src/transport/rpc/call/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { TestMember } from "../../harness/member.ts";
import { put } from "../../member/cluster_support.ts";

test("the server as a whole is serving, and no other service is known", async () => {
  const member = await TestMember.start();
  expect((await member.call(Health.method.check, {})).status).toBe(ServingStatus.SERVING);
  expect(await member.errorOf(Health.method.check, { service: "etcdserverpb.KV" })).toBe("5 unknown service");
  const { statuses } = await member.call(Health.method.list, {});
  expect(Object.entries(statuses).map(([name, { status }]) => [name, status])).toEqual([["", ServingStatus.SERVING]]);
  await member.stop();
});

test("a follower that lags is serving, but 'linearizable' only once it has caught up", async () => {
  const cluster = await SimulatedCluster.start(3);
  await cluster.ready();
  const leader = await cluster.untilLeader();
  const [slow] = cluster.others(leader);
  const replies: string[] = [];
  const [check] = healthService.methods({
    checkCluster: (call) => checkMember(slow.running, call),
    frequent: undefined!,
  });
  if (check.kind !== "unary") throw new Error("Check is unary");
  const ask = (service: string) => {
    const call = {
      reply: () => void replies.push(service),
      fail: (_: number, text: string) => replies.push(text),
    } as unknown as UnaryCall;
    check.handle(call, toBinary(HealthCheckRequestSchema, create(HealthCheckRequestSchema, { service })), ANONYMOUS);
  };
  cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== slow.running.id;
  expect(await put(cluster, leader, "key", "value")).toBe("done");
  ask("linearizable");
  ask("");
  await cluster.clock.advance(300);
  expect(replies).toEqual([""]);
  cluster.network.filter = () => true;
  await cluster.until(() => replies.length === 2);
  expect(replies).toEqual(["", "linearizable"]);
  // From half an election timeout on, the member is not ready, and says so at once.
  cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== slow.running.id;
  await put(cluster, leader, "key", "value");
  await cluster.clock.advance(1000);
  ask("linearizable");
  await cluster.clock.advance(0);
  expect(replies[2]).toStartWith("keelson: this member's disk is stalled");
  await cluster.stopAll();
});

test("a watch tells the status at once and stays open", async () => {
  const member = await TestMember.start();
  for (const [service, status] of [["", ServingStatus.SERVING], ["x", ServingStatus.SERVICE_UNKNOWN]] as const) {
    const stream = member.stream(Health.method.watch, { service });
    expect((await stream.next())!.status).toBe(status);
    expect(stream.call.isClosed).toBe(false);
  }
  await member.stop();
});

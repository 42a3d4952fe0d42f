/**
 * The memory that a member holds for clients that keep sending and never read is limited. These tests use the real
 * engine.
 */
import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { concatBytes, utf8 } from "../../src/base/bytes.ts";
import { HTTP2_STREAM_WINDOW_SIZE } from "../../src/transport/rpc/http2/limits.ts";
import { LeaseKeepAliveRequestSchema } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Watch, WatchRequestSchema } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { ServerReflectionRequestSchema } from "../../src/gen/grpc/reflection/v1/reflection_pb.ts";
import { Code, RpcError } from "../../src/transport/rpc/call/call.ts";
import { GrpcRouter } from "../../src/transport/rpc/grpc/mod.ts";
import { Http2Server } from "../../src/transport/rpc/http2/mod.ts";
import { FrameType, Setting } from "../../src/transport/rpc/common/mod.ts";
import { TestMember } from "../harness/member.ts";
import { GrpcPeer, message } from "../transport/rpc/grpc/peer.ts";
import { setting } from "../transport/rpc/http2/plain.ts";

const FRAME_SIZE = 16_384;
const MIB = 1 << 20;

async function connect(): Promise<{ member: TestMember; peer: GrpcPeer }> {
  const member = await TestMember.start();
  const { clock, budget } = member;
  const server = new Http2Server({ application: new GrpcRouter(member.methods.values(), { clock }), clock, budget });
  const peer = new GrpcPeer(server);
  peer.send(setting(Setting.INITIAL_WINDOW_SIZE, 0));
  return { member, peer };
}

function request<Request extends DescMessage>(schema: Request, init: MessageInitShape<Request>): Uint8Array {
  return message(toBinary(schema, create(schema, init)));
}

test.each<[string, Uint8Array]>([
  ["/etcdserverpb.Lease/LeaseKeepAlive", request(LeaseKeepAliveRequestSchema, { ID: 7n })],
  [
    "/etcdserverpb.Watch/Watch",
    request(WatchRequestSchema, { requestUnion: { case: "createRequest", value: { key: utf8("a"), watchId: 1n } } }),
  ],
  [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    request(ServerReflectionRequestSchema, {
      messageRequest: { case: "fileContainingSymbol", value: "etcdserverpb.KV" },
    }),
  ],
])("%s is read no further when its answers are not", async (path, one) => {
  const { member, peer } = await connect();
  const id = peer.open(path);
  const chunk = concatBytes(new Array<Uint8Array>(Math.floor(FRAME_SIZE / one.length)).fill(one));
  let window = HTTP2_STREAM_WINDOW_SIZE;
  let sent = 0;
  while (window >= chunk.length && sent < 4 * MIB) {
    peer.data(id, chunk);
    sent += chunk.length;
    window -= chunk.length;
    await member.clock.settle();
    for (const { type, id: on, payload } of peer.read()) {
      if (type === FrameType.WINDOW_UPDATE && on === id) window += new DataView(payload.buffer).getUint32(0);
    }
  }
  expect(sent).toBeLessThan(MIB / 2);
  expect(member.budget.used).toBeLessThan(MIB);
  peer.stream.listener!.onClose();
  expect(member.budget.used).toBe(0);
  await member.stop();
});

test("a malformed request ends a watch stream with its watchers", async () => {
  const { member, peer } = await connect();
  const { watchHub } = member.member.keyspace;
  const create = request(WatchRequestSchema, {
    requestUnion: { case: "createRequest", value: { key: utf8("a") } },
  });
  const id = peer.open("/etcdserverpb.Watch/Watch");
  peer.data(id, create);
  const local = member.stream(Watch.method.watch);
  local.send({ requestUnion: { case: "createRequest", value: { key: utf8("a") } } });
  expect([watchHub.streamCount, watchHub.watcherCount]).toEqual([2, 2]);
  peer.data(id, message(Uint8Array.of(0xff)));
  local.call.write(Uint8Array.of(0xff));
  expect([watchHub.streamCount, watchHub.watcherCount]).toEqual([0, 0]);
  peer.stream.listener!.onClose();
  await member.stop();
});

test("watchers count in their client's share, and one for which there is no room is refused alone", async () => {
  const member = await TestMember.start({ budget: 1 << 20 });
  const stream = member.stream(Watch.method.watch);
  const create = (key: Uint8Array) => {
    stream.send({ requestUnion: { case: "createRequest", value: { key } } });
    return stream.next();
  };
  const long = new Uint8Array(50_000);
  let answer = await create(long);
  const first = answer!.watchId;
  let count = 0;
  for (; !answer!.canceled; count++) answer = await create(long);
  expect(count).toBeLessThan(20);
  expect(answer!.cancelReason).toBe(
    "keelson: too many watchers of this client; cancel some of them first, or have the operator raise --max-buffered-bytes",
  );
  stream.send({ requestUnion: { case: "cancelRequest", value: { watchId: first } } });
  expect(await stream.next()).toMatchObject({ canceled: true, watchId: first });
  expect(await create(long)).toMatchObject({ created: true, canceled: false });
  stream.call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  expect(member.budget.used).toBe(0);
  await member.stop();
});

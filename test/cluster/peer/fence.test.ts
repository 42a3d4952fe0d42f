import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import type { SimulatedHost } from "../../harness/simulated_network.ts";
import { entry, Machine, message, requestHead, World } from "./world.ts";

const proposal = (from: bigint, to: bigint, term: number) =>
  message(MessageType.PROPOSAL, from, to, { term, entries: [entry(0, `put with fence ${term}`)] });

test("members learn from their streams that they honor fences, and remember it while a peer is down", async () => {
  const world = new World();
  const { a, b } = await world.pair();
  a.transport.send([proposal(a.id, b.id, 7)]);
  await world.clock.advance(50);
  expect(b.handler.messages).toEqual([proposal(a.id, b.id, 7)]);
  await world.wait(b.transport.stop());
  await world.clock.advance(1000);
  expect([a.transport.activeSinceMs(b.id), a.transport.supportsFencesAndLogouts(b.id)]).toEqual([undefined, true]);
});

test("it is unknown whether a peer honors fences until it has been reached", async () => {
  const world = new World();
  const a = new Machine(world, "a", 0xan).start();
  const b = new Machine(world, "b", 0xbn);
  a.know(b);
  await world.clock.advance(1000);
  expect(a.transport.supportsFencesAndLogouts(b.id)).toBeUndefined();
});

test("without a stream, a fenced proposal is posted", async () => {
  const world = new World();
  const a = new Machine(world, "a", 0xan).start();
  const b = new Machine(world, "b", 0xbn).start();
  a.know(b).transport.send([proposal(a.id, b.id, 7)]);
  await world.clock.advance(50);
  expect(b.handler.messages).toEqual([proposal(a.id, b.id, 7)]);
});

test("a peer that returns as another program gets no fenced proposal on its stream or at /raft", async () => {
  const world = new World();
  const { a, b } = await world.pair();
  await world.wait(b.transport.stop());
  const paths: string[] = [];
  const etcd = world.impostor("etcd", (exchange) => {
    if (exchange.method === "POST") paths.push(exchange.path);
    exchange.respond(404, []);
    exchange.end();
  });
  a.transport.updatePeer(b.id, [etcd.url]);
  const streamed = world.exchange(etcd.host, a, requestHead("GET /raft/stream/message/b", b.id, { "X-Raft-To": "a" }));
  world.clock.after(500, () => a.transport.send([proposal(a.id, b.id, 7), proposal(a.id, b.id, 0)]));
  expect((await streamed).match(/put with fence \d/g)).toEqual(["put with fence 0"]);
  expect([paths, a.transport.supportsFencesAndLogouts(b.id)]).toEqual([["/raft/fenced"], false]);
});

test("fenced proposals are posted one at a time, and none follows one that has failed", async () => {
  const world = new World();
  const a = new Machine(world, "a", 0xan).start();
  const statuses = [204, 500];
  let openCount = 0;
  let openCountMax = 0;
  let postCount = 0;
  const peer = world.impostor("b", (exchange) => {
    const isPost = exchange.method === "POST";
    const status = isPost ? statuses[postCount++] ?? 204 : 404;
    if (isPost) openCountMax = Math.max(openCountMax, ++openCount);
    world.clock.after(20, () => {
      if (isPost) openCount--;
      exchange.respond(status, []);
      exchange.end();
    });
  });
  a.transport.addPeer(0xbn, [peer.url]);
  a.transport.send(Array.from({ length: 4 }, () => proposal(a.id, 0xbn, 7)));
  await world.clock.advance(500);
  expect([openCountMax, postCount]).toEqual([1, 2]);
  a.transport.send([proposal(a.id, 0xbn, 7)]);
  await world.clock.advance(500);
  expect(postCount).toBe(3);
});

/** Opens the stream on which `to` sends its messages to member b, and leaves it open. */
async function openStream(world: World, host: SimulatedHost, to: Machine): Promise<void> {
  const stream = await world.connect(host, to);
  stream.listen({ onData() {}, onEnd() {}, onDrain() {}, onClose() {} });
  stream.write(utf8(requestHead("GET /raft/stream/message/b", 0xbn, { "X-Raft-To": to.id.toString(16) })));
  await world.clock.advance(50);
}

test("a stream that replaces another is reported, since it may overtake the old one", async () => {
  const world = new World();
  const a = new Machine(world, "a", 0xan).start();
  const silent = world.impostor("b", () => {});
  a.transport.addPeer(0xbn, [silent.url]);
  await openStream(world, silent.host, a);
  expect(a.handler.unreachable).toEqual([]);
  await openStream(world, silent.host, a);
  expect(a.handler.unreachable).toEqual([0xbn]);
});

test("a stream that opens while a fenced proposal is posted is reported, since it may overtake the POST", async () => {
  const world = new World();
  const a = new Machine(world, "a", 0xan).start();
  const silent = world.impostor("b", () => {});
  a.transport.addPeer(0xbn, [silent.url]);
  a.transport.send([proposal(a.id, 0xbn, 7)]);
  await world.clock.advance(50);
  expect(a.handler.unreachable).toEqual([]);
  await openStream(world, silent.host, a);
  expect(a.handler.unreachable).toEqual([0xbn]);
});

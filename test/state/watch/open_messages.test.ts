/** Large messages that a transport has begun to send when their rows are compacted or replaced. */

import { expect, test } from "bun:test";
import { fromBinary } from "@bufbuild/protobuf";
import { WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { CompactedError } from "../../../src/state/mvcc/mod.ts";
import { WATCH_BLOCK_SIZE_MAX } from "../../../src/state/watch/limits.ts";
import type { WatchBody } from "../../../src/state/watch/mod.ts";
import { WATCH_COPIED_SIZE_MAX } from "../../../src/state/watch/open_messages.ts";
import { type Client, responseText, World } from "./world.ts";

const LARGE = "x".repeat(WATCH_BLOCK_SIZE_MAX);

/** A client's next message, of which it has read the first `readSize` bytes. */
class BegunMessage {
  readonly body: WatchBody;
  readonly #bytes: Uint8Array;
  #readSize = 0;

  constructor(client: Client, readSize = 1000) {
    this.body = client.stream.next() as WatchBody;
    this.#bytes = new Uint8Array(this.body.size);
    this.#readTo(readSize);
  }

  /** Reads the rest, and returns the response with each long value shortened to "x". */
  finish(): string {
    this.#readTo(this.body.size);
    const response = fromBinary(WatchResponseSchema, this.#bytes);
    for (const kv of response.events.flatMap(({ kv, prevKv }) => prevKv ? [kv!, prevKv] : [kv!])) {
      if (!Buffer.from(kv.value).includes(0)) kv.value = kv.value.subarray(0, 1);
    }
    return responseText(response);
  }

  rewind(): void {
    this.body.rewind();
    this.#bytes.fill(0);
    this.#readSize = 0;
  }

  #readTo(end: number): void {
    while (this.#readSize < end) {
      const size = this.body.read(this.#bytes.subarray(this.#readSize, end));
      expect(size).toBeGreaterThan(0);
      this.#readSize += size;
    }
  }
}

function pausedClient(world: World, ...watch: Parameters<Client["watch"]>): Client {
  const client = world.client({ responseSizeMax: 1.5 * WATCH_BLOCK_SIZE_MAX });
  client.watch(...watch);
  client.take();
  client.room = 0;
  return client;
}

/** Compacts at the newest revision, and checks that no open message keeps that from finishing. */
function compactAll(world: World): void {
  world.compact(world.store.revision);
  world.settle();
  world.removeCompacted();
  expect(world.store.isCompacting).toBe(false);
}

test.each([0, 5, 1000, WATCH_BLOCK_SIZE_MAX + 1000])(
  "a message is completed after a compaction at its byte %d, and then only its watcher is canceled",
  (readSize) => {
    const world = new World();
    const client = pausedClient(world, "a", { end: "c" });
    client.watch("other");
    client.room = 1;
    client.drain();
    client.take();
    world.write({ put: "a", value: LARGE }, { put: "b", value: LARGE });
    const message = new BegunMessage(client, readSize);
    world.put("a", LARGE);
    world.write({ put: "a" }, { put: "b" });
    world.put("other");
    compactAll(world);
    expect(message.finish()).toBe("0@2 a=x:2, b=x:2");
    message.rewind();
    expect(message.finish()).toBe("0@2 a=x:2, b=x:2");
    client.resume();
    world.put("other");
    expect(client.take()).toEqual(["0@0 canceled compacted at 5", "1@5 other=v:5", "1@6 other=v:6"]);
  },
);

test.each(["before", "after"])("a message keeps compacted previous values if it is read %s the copy", (when) => {
  const world = new World();
  world.write({ put: "a", value: "1" }, { put: "b", value: "2" });
  const client = pausedClient(world, "a", { end: "c", prevKv: true });
  world.write({ put: "a", value: LARGE }, { delete: "b" });
  const message = new BegunMessage(client);
  if (when === "before") world.compact(3);
  else compactAll(world);
  expect(message.finish()).toBe("0@3 a=x:3 was a=1:2, b-:3 was b=2:2");
  message.body.close();
  expect(world.store.pinCount).toBe(0);
});

test("a fragment is completed, and the cancellation takes the place of the next", () => {
  const world = new World();
  const [first, second] = [0, 1].map(() => pausedClient(world, "a", { end: "z", fragment: true }));
  world.write(...["a", "b", "c"].map((put) => ({ put, value: LARGE })));
  new BegunMessage(second).body.close();
  const messages = [new BegunMessage(first), new BegunMessage(second)];
  world.delete("a", "z");
  compactAll(world);
  expect(messages.map((message) => message.finish())).toEqual(["0@2 fragment a=x:2", "0@2 fragment b=x:2"]);
  first.resume();
  expect(first.take()).toEqual(["0@0 canceled compacted at 3"]);
});

test("messages do not keep a replaced store pinned", () => {
  const world = new World();
  const replaced = world.store;
  const client = pausedClient(world, "a");
  world.put("a", LARGE);
  world.put("a", LARGE);
  for (const [revision, replace] of [[2, () => world.restore()], [3, () => {}]] as const) {
    const message = new BegunMessage(client);
    replace();
    world.settle();
    expect(replaced.pinCount).toBe(0);
    expect(message.finish()).toBe(`0@${revision} a=x:${revision}`);
  }
});

test("watchers of the same events share a copy, and a message fails only while its copy exceeds the limit", () => {
  const world = new World();
  const value = "x".repeat(WATCH_COPIED_SIZE_MAX / 2);
  const overtake = (key: string, clientCount: number): BegunMessage[] => {
    const clients = Array.from({ length: clientCount }, () => pausedClient(world, key));
    world.put(key, value);
    const messages = clients.map((client) => new BegunMessage(client));
    world.delete(key);
    compactAll(world);
    return messages;
  };
  const sharing = overtake("a", 2);
  expect(() => overtake("b", 1)[0].finish()).toThrow(CompactedError);
  for (const message of sharing) {
    expect(message.finish()).toBe("0@2 a=x:2");
    message.body.close();
  }
  expect(overtake("c", 1)[0].finish()).toBe("0@6 c=x:6");
});

test("a watcher that catches up keeps its queued events through a compaction, if they fit into a block", () => {
  const world = new World();
  const revision = world.put("a", "x".repeat(20_000));
  world.put("a", "y");
  const client = pausedClient(world, "a", { startRevision: revision });
  world.settle();
  compactAll(world);
  const { events, canceled } = fromBinary(WatchResponseSchema, client.stream.next() as Uint8Array);
  expect([canceled, events.map(({ kv }) => kv!.value.length)]).toEqual([false, [20_000, 1]]);
});

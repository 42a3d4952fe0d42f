import { expect, test } from "bun:test";
import { fromBinary } from "@bufbuild/protobuf";
import { WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import type { WatchBody } from "../../../src/state/watch/mod.ts";
import { readBody, responseText, World } from "./world.ts";

const VALUE = "a".repeat(5000);

/** A watcher whose transport has borrowed the response of revision 2, and takes nothing else. */
function borrowed() {
  const world = new World();
  const client = world.client();
  client.watch("k");
  client.room = 0;
  client.take();
  world.put("k", VALUE);
  const returns = { count: 0 };
  return { world, client, returns, body: client.stream.lend(() => returns.count++) as WatchBody };
}

test.each(["open", "closed"])(
  "a lent response keeps its bytes and counts as queued, on a stream that is %s",
  (state) => {
    const { world, client, body, returns } = borrowed();
    if (state === "closed") client.stream.close();
    world.client().watch("other");
    world.put("other", "b".repeat(5000));
    world.put("other", "c".repeat(5000));
    expect([client.stream.queuedSize, body.completeRevision]).toEqual([0, 2]);
    expect(world.hub.queuedSize).toBeGreaterThan(VALUE.length);
    expect(responseText(fromBinary(WatchResponseSchema, readBody(body)))).toContain(`k=${VALUE}`);
    expect([world.hub.queuedSize, returns.count]).toEqual([0, 1]);
  },
);

test("a watcher whose lent responses fill its outbox falls behind, and continues once they are returned", () => {
  const { world, client, body } = borrowed();
  const bodies = [body];
  for (let i = 0; i < 400; i++) {
    world.put("k", VALUE);
    const next = client.stream.lend(() => {});
    if (next !== undefined) bodies.push(next as WatchBody);
  }
  expect(bodies.length).toBeLessThan(250);
  for (const each of bodies) each.close();
  client.resume();
  world.settle();
  const revisions = client.responses.flatMap(({ events }) => events.map(({ kv }) => Number(kv!.modRevision)));
  expect(revisions).toEqual(Array.from({ length: 401 - bodies.length }, (_, i) => 2 + bodies.length + i));
});

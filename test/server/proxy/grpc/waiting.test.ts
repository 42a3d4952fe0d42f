/** Bursts of many times the buffer budgets of the proxy and its member: calls wait, and none is refused. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { GrpcTransport } from "../../../../src/client/grpc/mod.ts";
import { KV, Watch } from "../../../../src/client/messages/mod.ts";
import { callUnary } from "../../../../src/client/transport.ts";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { until } from "../../../harness/until.ts";
import { startServer, type TestServer } from "../../../http/support.ts";
import { startProxy, type TestProxy } from "./support.ts";

const BUDGET = 4_000_000;
const COUNT = 30;
const key = utf8("large");
const value = new Uint8Array(300_000).fill(7);

let member: TestServer;
let proxy: TestProxy;
let client: GrpcTransport;
beforeAll(async () => {
  member = await startServer({ budget: new Budget(BUDGET) });
  proxy = await startProxy(member.url, { budget: new Budget(BUDGET), nowMs: () => 0 });
  client = new GrpcTransport(proxy.doors.url);
  await send(KV.put.path, KV.put.request.encode({ key, value }));
});
afterAll(async () => {
  client.close();
  await proxy.stop();
  await member.stop();
});

const send = (path: string, request: Uint8Array) => callUnary(client, path, request, [], undefined);
const times = <T>(call: () => T): T[] => Array.from({ length: COUNT }, call);

async function get(serializable = false): Promise<number | undefined> {
  const response = await send(KV.range.path, KV.range.request.encode({ key, serializable }));
  return KV.range.response.decode(response).kvs[0]?.value.length;
}

async function overwrite(): Promise<number | undefined> {
  const response = await send(KV.put.path, KV.put.request.encode({ key, value, prev_kv: true }));
  return KV.put.response.decode(response).prev_kv?.value.length;
}

/** A small write with a large response. */
async function touchAndGet(): Promise<number | undefined> {
  const success = [{ request_put: { key: utf8("touched") } }, { request_range: { key } }];
  const response = await send(KV.txn.path, KV.txn.request.encode({ success }));
  return KV.txn.response.decode(response).responses[1]?.response_range?.kvs[0]?.value.length;
}

async function expectNoRefusal(): Promise<void> {
  const { budget } = proxy.doors;
  await until(() => budget.used === 0);
  expect([budget.refusals.bytes, member.budget.refusals.bytes]).toEqual([0, 0]);
  expect(budget.peak).toBeLessThan(1.25 * BUDGET);
}

test("large puts, transactions and gets all get their responses, and no write is made twice", async () => {
  const sizes = await Promise.all([...times(overwrite), ...times(touchAndGet), ...times(() => get())]);
  expect(sizes).toEqual(Array(3 * COUNT).fill(value.length));
  expect([proxy.upstream.calls.get(KV.put.path), proxy.upstream.calls.get(KV.txn.path)]).toEqual([COUNT + 1, COUNT]);
  await expectNoRefusal();
});

test("gets of a cached response wait, too", async () => {
  await get(true);
  expect(await Promise.all(times(() => get(true)))).toEqual(times(() => value.length));
  expect(proxy.proxy.statistics.cacheHits).toBeGreaterThan(0);
  await expectNoRefusal();
});

/** Starts calls whose client does not read. Returns them with the responses that they get once it does. */
function unread(path: string, request: Uint8Array) {
  const transport = new GrpcTransport(proxy.doors.url, { firstWindowSize: 1024 });
  const messages: Uint8Array[] = [];
  const calls = times(() => {
    const call = transport.open(path, [], { onMessage: (message) => messages.push(message), onEnd() {} });
    call.pause();
    call.send(request);
    return call;
  });
  return { transport, calls, messages };
}

test("the gets of a client that does not read hold nothing in the member, and nothing once it leaves", async () => {
  const { transport } = unread(KV.range.path, KV.range.request.encode({ key }));
  await until(() => proxy.doors.budget.waitingCount > COUNT / 2 && member.budget.used === 0);
  const other = proxy.connect();
  await other.put("small", "served");
  // An idle client would open a stream for heartbeats, and a later test waits for an empty budget.
  await other.close();
  transport.close();
  await expectNoRefusal();
});

test("large events wait for space, and each watch gets them once", async () => {
  const watchersBefore = proxy.upstream.createdCount;
  const create = Watch.watch.request.encode({ create_request: { key } });
  const { transport, calls, messages } = unread(Watch.watch.path, create);
  await until(() => messages.length === COUNT);
  await overwrite();
  await until(() => proxy.doors.budget.waitingCount > 0);
  await overwrite();
  for (const call of calls) call.resume();
  const revisions = () =>
    messages.flatMap((each) => Watch.watch.response.decode(each).events.map(({ kv }) => kv!.mod_revision));
  await until(() => revisions().length >= 2 * COUNT);
  const [first] = revisions();
  expect(revisions().toSorted((a, b) => Number(a - b))).toEqual([...times(() => first), ...times(() => first + 1n)]);
  expect(proxy.upstream.createdCount - watchersBefore).toBeLessThan(5 * COUNT);
  transport.close();
  await expectNoRefusal();
});

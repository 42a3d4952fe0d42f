/** Typed values, with Valibot as the schema library. */

import { afterAll, expect, test } from "bun:test";
import * as v from "valibot";
import { connect, DELETE, SKIP, ValueError } from "../../src/client/mod.ts";
import { KV } from "../../src/client/messages/mod.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const server = await startServer();
const etcd = connect(server.url);
afterAll(() => etcd.close().then(() => server.stop()));

const Flag = v.object({ share: v.number(), owner: v.optional(v.string(), "ops") });

test("writes take the schema's input, and reads give its output", async () => {
  const flags = etcd.view("typed/", Flag);
  await flags.put("a", { share: 1 });
  expect((await etcd.get("typed/a"))!.text()).toBe('{"share":1}');
  const owner: string = (await flags.get("a"))!.owner;
  expect([owner, await flags.get("b")]).toEqual(["ops", undefined]);
  expect((await flags.update("b", (flag) => ({ share: (flag?.share ?? 1) + 1 }))).share).toBe(2);
  expect([...await flags.list()]).toEqual([["a", { share: 1, owner }], ["b", { share: 2, owner }]]);
  expect([(await flags.update("a", () => SKIP))?.share, await flags.update("a", () => DELETE)]).toEqual([1, undefined]);
  expect([await flags.delete("b"), await etcd.count("typed/")]).toEqual([true, 0]);
});

test.each([[{ share: "1" }], [{ share: Infinity }], [{ share: 1n }], [undefined]])(
  "bad value %# is not written",
  async (value) => {
    const flags = etcd.view("refused/", Flag);
    await expect(flags.put("a", value as never)).rejects.toBeInstanceOf(ValueError);
    await expect(flags.update("a", () => value as never)).rejects.toMatchObject({ key: "refused/a" });
    expect(await etcd.count("refused/")).toBe(0);
  },
);

test("a bad value of another writer is an error that names its key and field", async () => {
  const flags = etcd.view("foreign/", Flag);
  await etcd.put("foreign/a", '{"share":"half"}');
  for (const read of [() => flags.get("a"), () => flags.list(), () => flags.update("a", () => ({ share: 1 }))]) {
    await expect(read()).rejects.toThrow("invalid value for foreign/a: share: Invalid type");
  }
});

test("an observer reports a bad value and keeps the last good one, also across a reset", async () => {
  let proxy = await CuttingProxy.start(server.port);
  await using own = connect(proxy.url);
  await etcd.txn().do((t) => t.put("seen/a", "1").put("seen/b", "{")).commit();
  const reported: string[] = [], slow = v.pipeAsync(v.number(), v.checkAsync(() => Promise.resolve(true)));
  const numbers = await own.view("seen/", slow).observe({ onError: ({ key }) => reported.push(key) });
  await etcd.put("seen/a", "typo");
  await until(() => reported.length === 2, "both are reported");
  expect([reported, [...numbers], [...numbers.errors.keys()]]).toEqual([["seen/b", "seen/a"], [["a", 1]], ["b", "a"]]);

  const { port } = proxy;
  proxy.close();
  await until(() => !numbers.isCurrent, "it notices the outage");
  await etcd.put("seen/b", "2");
  await etcd.call(KV.compact, { revision: BigInt(await etcd.put("other", "")) });
  proxy = await CuttingProxy.start(server.port, port);
  await until(() => numbers.isCurrent, "it has caught up");
  expect([[...numbers], [...numbers.errors.keys()]]).toEqual([[["a", 1], ["b", 2]], ["a"]]);
  await etcd.delete("seen/a");
  await until(() => numbers.size === 1 && numbers.errors.size === 0, "the key is gone with its error");
  proxy.close();
});

test("an update keeps the fields that its schema strips, unless they would change its result", async () => {
  const Rule = v.object({ id: v.number() }), seen = v.optional(v.number(), Math.random);
  const view = etcd.view("kept/", v.object({ limit: v.object({ rate: v.number() }), rules: v.array(Rule), seen }));
  const stored = { limit: { rate: 1, burst: 5 }, rules: [{ id: 1, by: "ann" }, { id: 2, by: "bob" }], note: "x" };
  await etcd.put("kept/a", JSON.stringify(stored));
  const now = await view.update("a", (old) => ({
    limit: { rate: 2 },
    rules: [{ id: 9 }, ...old!.rules.map((rule) => ({ ...rule, id: rule.id + 1 })).reverse()],
  }));
  expect(now.limit).toEqual({ rate: 2 });
  const rules = [{ id: 9 }, { id: 3, by: "bob" }, { id: 2, by: "ann" }];
  expect((await etcd.get("kept/a"))!.json<object>()).toEqual({ limit: { rate: 2, burst: 5 }, rules, note: "x" });

  const Old = v.pipe(v.object({ s: v.number() }), v.transform(({ s }) => ({ ms: 1000 * s })));
  await etcd.put("kept/b", '{"s":1}');
  await etcd.view("kept/", v.union([Old, v.object({ ms: v.number() })])).update("b", (old) => ({ ms: old!.ms + 1 }));
  expect((await etcd.get("kept/b"))!.text()).toBe('{"ms":1001}');
});

test("a signal and close() end the wait for an async schema", async () => {
  const own = connect(server.url);
  let onWait = () => {};
  const hanging = v.checkAsync((n: number) => n === 0 || (onWait(), new Promise<boolean>(() => {})));
  const view = own.view("hanging/", v.pipeAsync(v.number(), hanging));
  await view.put("a", 0);
  const observed = await view.observe(), loop = Array.fromAsync(observed);
  await new Promise<void>((resolve) => (onWait = resolve, etcd.put("hanging/a", "1")));
  const calls: ((options: { signal: AbortSignal }) => Promise<unknown>)[] = [
    (options) => view.get("a", options),
    (options) => view.list(options),
    (options) => view.put("b", 1, options),
    (options) => view.update("b", () => 1, options),
    (options) => view.observe(options),
  ];
  for (const call of calls) {
    const deadline = new AbortController();
    onWait = () => deadline.abort();
    await expect(call({ signal: deadline.signal })).rejects.toMatchObject({ code: "CANCELED" });
  }
  await own.close();
  expect((await loop).length).toBe(1);
});

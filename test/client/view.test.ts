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
  const reported: string[] = [];
  const slow = v.pipeAsync(v.number(), v.checkAsync(() => Promise.resolve(true)));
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

const Rules = v.array(v.object({ priority: v.number() }));
const rules = [{ priority: 2, allow: "admins" }, { priority: 0, allow: "everyone" }];

test.each<[string, v.GenericSchema, unknown]>([
  ["strips", v.object({}), { owner: "ann" }],
  ["sorts", v.pipe(Rules, v.sortItems((a, b) => a.priority - b.priority)), rules],
  ["filters", v.pipe(Rules, v.filterItems(({ priority }) => priority > 0)), rules],
  ["transforms", v.pipe(v.number(), v.transform((seconds) => 1000 * seconds)), 5],
  ["gives a default", v.optional(v.number(), 7), undefined],
])("an update leaves a field alone that its schema %s", async (name, schema, field) => {
  const view = etcd.view("kept/", v.object({ isOn: v.boolean(), field: schema }));
  await etcd.put(`kept/${name}`, JSON.stringify({ isOn: false, field, note: "x" }));
  expect(await view.update(name, (old) => ({ ...old!, isOn: true }))).toEqual((await view.get(name))!);
  expect((await etcd.get(`kept/${name}`))!.text()).toBe(JSON.stringify({ isOn: true, field, note: "x" }));
});

test.each([
  ["1234567890123456789", false],
  ["[-9007199254740993]", false],
  ["0.12345678901234567891", false],
  ["1e400", false],
  ["1e-400", false],
  [String.raw`["\\",9007199254740993,""]`, false],
  ['"\xff"', false],
  [String.raw`"\"1234567890123456789"`, true],
  ["[9007199254740992,1.50,0.0,1E+3,0.0000001,0.30000000000000004,true]", true],
])("an update of a value with the field %s is written: %p", async (field, isWritten) => {
  const view = etcd.view("exact/", v.object({ isOn: v.boolean() }));
  const revision = await etcd.put("exact/a", Buffer.from(`{"isOn":false,"field":${field}}`, "latin1"));
  expect(await view.update("a", () => SKIP)).toEqual({ isOn: false });
  const error = await view.update("a", (old) => ({ ...old, isOn: true })).then(() => undefined, (error) => error);
  expect(error instanceof ValueError).toBe(!isWritten);
  expect((await etcd.get("exact/a"))!.modRevision > revision).toBe(isWritten);
});

test("a signal and close() end the wait for an async schema", async () => {
  const own = connect(server.url);
  let onWait = () => {};
  const hanging = v.checkAsync((n: number) => n === 0 || (onWait(), new Promise<boolean>(() => {})));
  const view = own.view("hanging/", v.pipeAsync(v.number(), hanging));
  await view.put("a", 0);
  const observed = await view.observe();
  const loop = Array.fromAsync(observed);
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

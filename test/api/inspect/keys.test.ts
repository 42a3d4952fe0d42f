import { expect, test } from "bun:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { latin1, utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Inspect, type ListFolderResponse } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/call.ts";
import { TestMember } from "../../harness/member.ts";
import { enableAccess, logIn } from "../../harness/users.ts";

const { listFolder, history, search, space } = Inspect.method;

async function withKeys(...keys: string[]): Promise<TestMember> {
  const member = await TestMember.start();
  for (const key of keys) await member.call(KV.method.put, { key: utf8(key), value: utf8(`value of ${key}`) });
  return member;
}

/** "a/ 3" is a folder with three keys, "b" a key. */
function names({ items, more }: ListFolderResponse): string[] {
  const shown = items.map(({ name, keyCount }) => latin1(name) + (keyCount === 0n ? "" : ` ${keyCount}`));
  return more ? [...shown, "..."] : shown;
}

test("a folder shows its keys and folders in order, with the number of keys in each", async () => {
  const member = await withKeys("a", "a/1", "a/2/x", "a/2/y", "a/3", "b/1", "a0", "/x/y");
  const list = async (request: MessageInitShape<typeof listFolder.input>) =>
    names(await member.call(listFolder, request));
  expect(await list({})).toEqual(["/ 1", "a", "a/ 4", "a0", "b/ 1"]);
  expect(await list({ prefix: utf8("a/") })).toEqual(["1", "2/ 2", "3"]);
  expect(await list({ prefix: utf8("a/2") })).toEqual(["/ 2"]);
  expect(await list({ prefix: utf8("none") })).toEqual([]);
  expect(await list({ delimiter: utf8("/2/") })).toEqual(["/x/y", "a", "a/1", "a/2/ 2", "a/3", "a0", "b/1"]);
  const { items, keyCount, revision } = await member.call(listFolder, { prefix: utf8("a/") });
  expect([keyCount, revision]).toEqual([4n, 9n]);
  expect(items[0]).toMatchObject({ key: { key: utf8("a/1"), modRevision: 3n, version: 1n }, valueSize: 12n });
  await member.stop();
});

test("pages follow each other without a gap, behind a folder and behind a key", async () => {
  const member = await withKeys("a", "a/1", "a/2", "b", "c/1", "d");
  const seen: string[] = [];
  let after = utf8("");
  for (let isLast = false; !isLast;) {
    const page = await member.call(listFolder, { after, limit: 1n });
    seen.push(...names(page));
    isLast = !page.more;
    after = page.items[0].name;
  }
  expect(seen).toEqual(["a", "...", "a/ 2", "...", "b", "...", "c/ 1", "...", "d"]);
  await member.stop();
});

test("an older revision has the folders of its time", async () => {
  const member = await withKeys("a/1", "a/2", "b/1");
  await member.call(KV.method.deleteRange, { key: utf8("a/"), rangeEnd: utf8("a0") });
  await member.call(KV.method.put, { key: utf8("c") });
  expect(names(await member.call(listFolder, {}))).toEqual(["b/ 1", "c"]);
  expect(names(await member.call(listFolder, { revision: 3n }))).toEqual(["a/ 2"]);
  expect(await member.errorOf(listFolder, { revision: 99n })).toContain("required revision is a future revision");
  await member.stop();
});

test("names of bytes that are no text, and folders at the end of all keys, are listed", async () => {
  const member = await TestMember.start();
  const last = Uint8Array.of(0xff, 0xff);
  for (const key of [Uint8Array.of(0, 1), last, Uint8Array.of(0xff, 0xff, 0xff)]) {
    await member.call(KV.method.put, { key });
  }
  expect(names(await member.call(listFolder, { delimiter: Uint8Array.of(0xff) }))).toEqual(["\0\x01", "\xff 2"]);
  const { items } = await member.call(listFolder, { delimiter: Uint8Array.of(0xff), after: Uint8Array.of(0xff) });
  expect(items).toEqual([]);
  await member.stop();
});

test("users see the keys that they may read, and counts of those alone", async () => {
  const member = await withKeys("a/1", "a/2", "a/3", "b/1", "b/2", "c");
  await enableAccess(member, { alice: ["r a/2-a/9", "r b/1", "w c"], bob: [] });
  const alice = await logIn(member, "alice");
  expect(names(await member.call(listFolder, {}, alice))).toEqual(["a/ 2", "b/ 1"]);
  expect(names(await member.call(listFolder, { prefix: utf8("a/") }, alice))).toEqual(["2", "3"]);
  expect(names(await member.call(listFolder, {}, await logIn(member, "bob")))).toEqual([]);
  expect(await member.errorOf(listFolder, {})).toContain("user name is empty");
  expect(await member.errorOf(history, { key: utf8("a/1") }, alice)).toContain("permission denied");
  expect((await member.call(history, { key: utf8("a/2") }, alice)).changes).toHaveLength(1);
  await member.stop();
});

test("the past of a key is told backwards, deletions too, as far as compaction has left it", async () => {
  const member = await withKeys("k", "k", "other");
  await member.call(KV.method.deleteRange, { key: utf8("k") });
  await member.call(KV.method.put, { key: utf8("k"), value: utf8("new") });
  const lines = async (request: object) => {
    const { changes, more } = await member.call(history, { key: utf8("k"), ...request });
    const shown = changes.map(({ kv, isDelete }) => `${kv!.modRevision} ${isDelete ? "gone" : utf8Text(kv!.value)}`);
    return more ? [...shown, "..."] : shown;
  };
  expect(await lines({})).toEqual(["6 new", "5 gone", "3 value of k", "2 value of k"]);
  expect(await lines({ limit: 2n })).toEqual(["6 new", "5 gone", "..."]);
  expect(await lines({ limit: 2n, beforeRevision: 5n })).toEqual(["3 value of k", "2 value of k"]);
  await member.call(KV.method.compact, { revision: 4n });
  expect(await lines({})).toEqual(["6 new", "5 gone", "3 value of k"]);
  await member.call(KV.method.compact, { revision: 6n, physical: true });
  expect(await lines({})).toEqual(["6 new"]);
  expect(await lines({ key: utf8("none") })).toEqual([]);
  await member.stop();
});

test("text is found in keys and values, in both cases of its letters", async () => {
  const member = await withKeys("Apple", "b/apple", "c", "d/pear");
  await member.call(KV.method.put, { key: utf8("e"), value: utf8(`${"x".repeat(300)}APPLE${"y".repeat(300)}`) });
  const find = async (request: object) => {
    const stream = member.stream(search, { text: utf8("aPPle"), ...request });
    const found: string[] = [];
    for (;;) {
      const { matches, isDone, more, searchedKeys, totalKeys } = (await stream.next())!;
      found.push(...matches.map(({ key, excerpt }) => `${utf8Text(key!.key)} ${utf8Text(excerpt)}`.trim()));
      if (!isDone) continue;
      expect(await stream.next()).toBeUndefined();
      return [...found, `${searchedKeys} of ${totalKeys}${more ? ", more" : ""}`];
    }
  };
  expect(await find({})).toEqual(["Apple", "b/apple", "5 of 5"]);
  const excerpt = `e ${"x".repeat(40)}APPLE${"y".repeat(155)}`;
  expect(await find({ inValues: true })).toEqual(["Apple", "b/apple", excerpt, "5 of 5"]);
  expect(await find({ prefix: utf8("b/") })).toEqual(["b/apple", "1 of 1"]);
  expect(await find({ limit: 1n })).toEqual(["Apple", "2 of 5, more"]);
  const error = await member.stream(search, {}).next().then(() => undefined, (reason: RpcError) => reason);
  expect(error!.code).toBe(Code.INVALID_ARGUMENT);
  await member.stop();
});

test("one client has four searches under way at most, and those of clients that have left count no more", async () => {
  const member = await withKeys("a");
  const begin = () => member.stream(search, { text: utf8("a") });
  const first = Array.from({ length: 4 }, begin);
  const refusal = await begin().next().then(() => undefined, (reason: RpcError) => reason);
  expect(refusal!.code).toBe(Code.RESOURCE_EXHAUSTED);
  for (const { call } of first) call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  await member.clock.settle();
  expect(await begin().next()).toBeDefined();
  await member.stop();
});

test("what takes the space is told by folder, live and old apart", async () => {
  const member = await withKeys("a/1", "a/2", "b");
  await member.call(KV.method.put, { key: utf8("b"), value: new Uint8Array(1000) });
  await member.call(KV.method.deleteRange, { key: utf8("a/1") });
  const stream = member.stream(space, {});
  let last = (await stream.next())!;
  while (!last.isDone) last = (await stream.next())!;
  expect(last.uses.map(({ name, isFolder, keyCount, oldRevisionCount }) => [
    latin1(name),
    isFolder,
    keyCount,
    oldRevisionCount,
  ])).toEqual([["b", false, 1n, 1n], ["a/", true, 1n, 2n]]);
  const { liveSize, historySize } = last.total!;
  expect(Number(liveSize + historySize)).toBe(member.member.facade.usage.quotaUsed);
  await member.stop();
});

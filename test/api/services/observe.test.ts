import type { MessageInitShape } from "@bufbuild/protobuf";
import { afterEach, expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { type ObserveResponse, Watch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { BudgetShare } from "../../../src/transport/admission/mod.ts";
import { CANCELED, Code, factsOf, type RpcError } from "../../../src/transport/rpc/call/mod.ts";
import { LiveMap } from "../../harness/live_map.ts";
import { type Shown, TestMember, type TestMemberOptions } from "../../harness/member.ts";
import { enableAccess, logIn, permissionOf, withToken } from "../../harness/users.ts";

const OBSERVE = Watch.method.observe;
const prefix = utf8("p/");
const LARGE = "x".repeat(150_000);

let server: TestMember;
afterEach(() => server.stop());

const start = async (options?: TestMemberOptions) => server = await TestMember.start(options);
const observe = (request: MessageInitShape<typeof OBSERVE.input> = { prefix }, shown?: Shown) =>
  server.stream(OBSERVE, request, shown);
type Stream = ReturnType<typeof observe>;

/** Puts the space-separated keys in one revision. */
function put(keys: string, value = "v") {
  const success = keys.split(" ").map((key) => ({
    request: { case: "requestPut" as const, value: { key: utf8(key), value: utf8(value) } },
  }));
  return server.call(KV.method.txn, { success });
}

/** A message in a line, with the revision of its position behind "@". */
function line({ reset, entries, events, synced, progress, position }: ObserveResponse): string {
  const keys = [
    ...entries.map(({ key }) => utf8Text(key)),
    ...events.map(({ type, kv }) => "+-"[type] + utf8Text(kv!.key)),
  ];
  return [reset && "reset", ...keys, synced && "synced", progress && "progress", position.replace(/.*-/, "@")]
    .filter(Boolean).join(" ");
}

/** Fails after a longer silence than the protocol allows. */
async function next(stream: Stream): Promise<ObserveResponse | undefined> {
  let hasArrived = false;
  const update = stream.receive();
  update.catch(() => {}).then(() => hasArrived = true);
  await server.clock.settle();
  for (let ms = 0; ms < 15_000 && !hasArrived; ms += 500) await server.clock.advance(500);
  return await server.clock.run(update);
}

async function expectLines(stream: Stream, ...expected: string[]): Promise<string> {
  const updates = [];
  while (updates.length < expected.length) updates.push((await next(stream))!);
  expect(updates.map(line)).toEqual(expected);
  return updates.at(-1)!.position;
}

async function endOf(stream: Stream): Promise<string> {
  try {
    for (let count = 0; count < 20; count++) if (await next(stream) === undefined) return "OK";
    return "still open";
  } catch (reason) {
    return `${Object.keys(Code)[(reason as RpcError).code]} ${factsOf(reason as RpcError).reason}`;
  }
}

/** Returns when its watcher exists. */
async function following(shown?: Shown): Promise<Stream> {
  const stream = observe({ prefix }, shown);
  while (!(await next(stream))!.progress);
  return stream;
}

test("the state is followed by changes, and by heartbeats that repeat or advance the position", async () => {
  await start();
  await put("p p/a p/b p0");
  const stream = observe();
  await expectLines(stream, "reset p/a p/b", "synced @2", "progress @2");
  await put("p/c p/a");
  await expectLines(stream, "+p/c +p/a synced @3");
  await server.call(KV.method.deleteRange, { key: utf8("p/b") });
  await put("other");
  await expectLines(stream, "-p/b synced @4", "progress @5");
});

test("a request names one key or one prefix, which may be empty", async () => {
  await start();
  await put("p p/a q");
  await expectLines(observe({ key: utf8("p") }), "reset p", "synced @2");
  await expectLines(observe({ key: utf8("missing") }), "reset", "synced @2");
  await expectLines(observe({ prefix: utf8("") }), "reset p p/a q");
  await expectLines(observe({ prefix: Uint8Array.of(0xff) }), "reset");
  for (const request of [{}, { key: utf8("") }, { key: prefix, prefix }]) {
    expect(await endOf(observe(request))).toBe("INVALID_ARGUMENT INVALID_REQUEST");
  }
});

test("a position is resumed without a gap, unless it is compacted, in the future, foreign or malformed", async () => {
  await start();
  const position = await expectLines(observe(), "reset", "synced @1");
  for (const key of ["p/a", "p/b", "other"]) await put(key);
  await expectLines(observe({ prefix, position }), "progress @1", "+p/a +p/b synced @3");
  for (
    const unusable of [`${position}0`, position.replace(/^\w+/, "1"), position.replace(/1$/, "0"), "\n".repeat(9999)]
  ) {
    await expectLines(observe({ prefix, position: unusable }), "reset p/a p/b", "synced @4");
  }
  await server.call(KV.method.compact, { revision: 3n });
  await expectLines(observe({ prefix, position }), "reset p/a p/b", "synced @4");
});

test("all pages of the state have one revision, and a part of the state or of a revision has no position", async () => {
  await start();
  await put("p/a p/b p/c", LARGE);
  const stream = observe();
  await expectLines(stream, "reset p/a");
  await put("p/d p/e", LARGE);
  await expectLines(stream, "p/b", "p/c", "synced @2", "+p/d", "+p/e synced @3");
});

test.each([1, 2, 3, 4, 5, 6, 7])(
  "a map that loses its call after %d messages is right whenever it has a position",
  async (count) => {
    await start();
    await put("p/a p/b", LARGE);
    const map = new LiveMap();
    let stream = observe();
    map.apply((await next(stream))!);
    await put("p/c p/d p/e", LARGE);
    await server.call(KV.method.deleteRange, { key: utf8("p/a"), rangeEnd: utf8("p/d") });
    await put("p/f p/a", LARGE);
    for (let taken = 1, revision = 0n; revision < 5n; taken++) {
      if (taken === count) {
        stream.call.cancel(CANCELED);
        stream = observe({ prefix, position: map.position });
      }
      const update = (await next(stream))!;
      map.apply(update);
      if (map.position === "") continue;
      revision = update.revision;
      const { kvs } = await server.call(KV.method.range, { key: prefix, rangeEnd: utf8("p0"), revision });
      expect(map.sorted()).toEqual(kvs);
    }
  },
);

test("changes have their position while the client is short of memory", async () => {
  await start();
  const stream = await following();
  Object.defineProperty(stream.call.budget, "isTight", { value: true });
  await put("p/a", "x".repeat(2000));
  await expectLines(stream, "+p/a synced @2", "progress @2");
  await expectLines(observe(), "reset p/a", "synced @2", "progress @2");
});

test("a compaction that passes a paused client is transient, in the state and in the changes", async () => {
  await start();
  const inChanges = await following();
  await put("p/a p/b p/c", LARGE);
  const inState = observe();
  await expectLines(inState, "reset p/a");
  await put("other");
  await server.call(KV.method.compact, { revision: 3n });
  for (const stream of [inState, inChanges]) {
    expect(await endOf(stream)).toBe("UNAVAILABLE REQUIRED_REVISION_HAS_BEEN_COMPACTED");
  }
});

test("a refusal has the standard status and one line in the audit log, with or without a position", async () => {
  const lines: string[] = [];
  await start({ audit: { takesCalls: true, write: (fields) => void lines.push(fields) } });
  const known = await expectLines(observe(), "reset", "synced @1");
  await enableAccess(server, { ann: ["r p/a"] });
  const cases = [
    [undefined, "UNAUTHENTICATED USER_NAME_IS_EMPTY"],
    [withToken("abcdefghijklmnop.1"), "UNAUTHENTICATED INVALID_AUTH_TOKEN"],
    [await logIn(server, "ann"), "PERMISSION_DENIED PERMISSION_DENIED"],
  ] as const;
  for (const position of ["", known]) {
    for (const [shown, end] of cases) {
      lines.length = 0;
      expect(await endOf(observe({ prefix, position }, shown))).toBe(end);
      expect(lines.map((fields) => JSON.parse(`{${fields}}`))).toMatchObject([
        {
          method: "/keelson.v1.Watch/Observe",
          keys: ["watch", "read"].map((use) => ({ do: use, key: "p/", end: "p0" })),
          code: end.split(" ")[0],
        },
      ]);
    }
  }
});

test("a caller without a token is told to log in even when the limits for such callers are reached", async () => {
  await start();
  await enableAccess(server, {});
  using limit = spyOn(BudgetShare.prototype, "admitGuestRequest").mockReturnValue({
    limit: "requests",
    flag: "--max-requests-per-second",
    waitMs: 1000,
  });
  expect(await endOf(observe())).toBe("UNAUTHENTICATED USER_NAME_IS_EMPTY");
  expect(limit).toHaveBeenCalledTimes(1);
});

test("an open call fails when its permission or its password is gone", async () => {
  await start({ member: { guestRole: "guest" } });
  await enableAccess(server, { guest: ["r p/-p0"], ann: ["r p/-p0"], bob: ["r p/-p0"] });
  const root = await logIn(server, "root");
  const guest = await following();
  const ann = await following(await logIn(server, "ann"));
  const bob = await following(await logIn(server, "bob"));
  for (const role of ["guest", "ann"]) {
    await server.call(Auth.method.roleRevokePermission, { role, ...permissionOf("r p/-p0") }, root);
  }
  await server.call(Auth.method.userChangePassword, { name: "bob", password: "new" }, root);
  await server.call(KV.method.put, { key: utf8("p/secret") }, root);
  await expectLines(ann, "progress @1");
  expect(await endOf(ann)).toBe("PERMISSION_DENIED PERMISSION_DENIED");
  expect(await endOf(guest)).toBe("UNAUTHENTICATED USER_NAME_IS_EMPTY");
  expect(await endOf(bob)).toBe("UNAUTHENTICATED WATCH_CREDENTIALS_EXPIRED");
});

test("a call is one request and one watcher of its tenant, however many pages it has", async () => {
  await start();
  await put("p/a p/b p/c", LARGE);
  await server.call(Namespaces.method.create, {
    name: utf8("p"),
    prefix,
    limits: { watchers: 1n, requestsPerSecond: 1n },
  });
  const first = await following();
  expect(await endOf(observe())).toBe("RESOURCE_EXHAUSTED NAMESPACE_QUOTA_EXCEEDED");
  const burst = Array.from({ length: 5 }, () => observe());
  expect(await endOf(burst[4])).toBe("RESOURCE_EXHAUSTED NAMESPACE_RATE_LIMIT_EXCEEDED");
  for (const { call } of [first, ...burst]) call.cancel(CANCELED);
  await server.clock.advance(5000);
  await following();
});

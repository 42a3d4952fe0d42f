/** The audit log records each call once, with its caller, action and outcome, and records no secret. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { declaredMethods } from "../../../../src/api/mod.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { prefixSpan } from "../../../../src/base/key_spans.ts";
import { AUDIT_RANGES_SIZE_MAX, subjectText } from "../../../../src/api/interceptors/audit/subject.ts";
import { Permission_Type } from "../../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV, TxnRequestSchema } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import { AlarmRequest_AlarmAction, Maintenance } from "../../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../../src/gen/etcdserverpb/watch_pb.ts";
import { Health } from "../../../../src/gen/grpc/health/v1/health_pb.ts";
import { Inspect } from "../../../../src/gen/keelson/v1/inspect_pb.ts";
import { Election } from "../../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../../src/gen/v3lockpb/lock_pb.ts";
import type { AuditLog, SampledKind } from "../../../../src/io/audit.ts";
import { Code, RpcError } from "../../../../src/transport/rpc/call/call.ts";
import { type Shown, TestMember } from "../../../harness/member.ts";
import { enableAccess, logIn, withToken } from "../../../harness/users.ts";
import { WATCH_SUSPENSION_MS } from "../../../../src/member/facade/watch_rights.ts";

type Line = Record<string, unknown>;

class Lines implements AuditLog {
  takesCalls = true;
  readonly texts: string[] = [];
  readonly kinds: (SampledKind | undefined)[] = [];

  write(fields: string, sampled?: SampledKind): void {
    this.kinds.push(sampled);
    this.texts.push(`{${fields}}`);
  }

  /** The lines since the last call, without what differs from run to run. */
  take(): Line[] {
    return this.texts.splice(0).map((text) => {
      const { ms, remote, ...rest } = JSON.parse(text) as Line;
      expect(typeof ms).toBe("number");
      expect(remote).toBe("local");
      return rest;
    });
  }
}

let lines: Lines;
let server: TestMember;

beforeEach(async () => {
  lines = new Lines();
  server = await TestMember.start({ audit: lines });
});
afterEach(() => server.stop());

const NOBODY = { user: "", proof: "none" };
const SECRET = "s3cret";
const put = (key: string) => ({
  request: { case: "requestPut" as const, value: { key: utf8(key), value: utf8(SECRET) } },
});
const remove = (key: string, rangeEnd: string) => ({
  request: { case: "requestDeleteRange" as const, value: { key: utf8(key), rangeEnd: utf8(rangeEnd) } },
});

test("a change is one line, with its keys and revision; a read that went well is none", async () => {
  const { header } = await server.call(KV.method.put, { key: utf8("a"), value: utf8(SECRET) });
  await server.call(KV.method.range, { key: utf8("a") });
  await server.call(KV.method.txn, { success: [], failure: [] });
  await server.call(KV.method.txn, { success: [put("b")], failure: [remove("a", "c")] });
  await server.call(KV.method.deleteRange, { key: Uint8Array.of(255), rangeEnd: Uint8Array.of(0) });
  const revision = Number(header!.revision);
  expect(lines.take()).toEqual([
    { ...NOBODY, method: "/etcdserverpb.KV/Put", keys: [{ do: "put", key: "a" }], revision, code: "OK" },
    {
      ...NOBODY,
      method: "/etcdserverpb.KV/Txn",
      keys: [{ do: "put", key: "b" }, { do: "delete", key: "a", end: "c" }],
      revision: revision + 1,
      code: "OK",
    },
    {
      ...NOBODY,
      method: "/etcdserverpb.KV/DeleteRange",
      keys: [{ do: "delete", key64: "/w==", end: "\0" }],
      revision: revision + 1,
      code: "OK",
    },
  ]);
});

test("a change that failed is a line, too, and so is a read that was refused", async () => {
  await server.errorOf(KV.method.put, { key: utf8("a"), lease: 7n });
  await server.errorOf(KV.method.range, {});
  await server.errorOf(KV.method.range, { key: utf8("a"), revision: 100n });
  expect(lines.take()).toEqual([
    {
      ...NOBODY,
      method: "/etcdserverpb.KV/Put",
      keys: [{ do: "put", key: "a" }],
      code: "NOT_FOUND",
      error: "etcdserver: requested lease not found",
    },
    {
      ...NOBODY,
      method: "/etcdserverpb.KV/Range",
      keys: [{ do: "read", key: "" }],
      code: "INVALID_ARGUMENT",
      error: "etcdserver: key is not provided",
    },
  ]);
});

describe("with users", () => {
  let ann: Shown;
  let root: Shown;

  beforeEach(async () => {
    await enableAccess(server, { ann: ["rw a"] });
    ann = await logIn(server, "ann");
    root = await logIn(server, "root");
    lines.take();
  });

  test("lines name who called, and what was denied", async () => {
    await server.call(KV.method.put, { key: utf8("a") }, ann);
    await server.errorOf(KV.method.range, { key: utf8("a"), rangeEnd: utf8("b") }, ann);
    await server.errorOf(KV.method.range, { key: utf8("a") });
    const who = { user: "ann", proof: "simple token" };
    const method = "/etcdserverpb.KV/Range";
    expect(lines.take()).toMatchObject([
      { ...who, code: "OK" },
      {
        ...who,
        method,
        keys: [{ do: "read", key: "a", end: "b" }],
        code: "PERMISSION_DENIED",
        error: "etcdserver: permission denied",
      },
      { ...NOBODY, method, code: "INVALID_ARGUMENT", error: "etcdserver: user name is empty" },
    ]);
  });

  test("a watcher that is denied is a line, and so is one whose right ends", async () => {
    const watch = server.stream(Watch.method.watch, undefined, ann);
    const create = (key: string) => watch.send({ requestUnion: { case: "createRequest", value: { key: utf8(key) } } });
    create("z");
    expect(await watch.next()).toMatchObject({ canceled: true });
    create("a");
    expect(await watch.next()).toMatchObject({ created: true });
    const method = "/etcdserverpb.Watch/Watch";
    const code = "PERMISSION_DENIED";
    expect(lines.take()).toMatchObject([{ user: "ann", method, keys: [{ do: "watch", key: "z" }], code }]);
    await server.call(Auth.method.roleDelete, { role: "ann" }, root);
    await server.clock.advance(WATCH_SUSPENSION_MS);
    expect(await watch.next()).toMatchObject({ canceled: true });
    expect(lines.take()).toMatchObject([
      { user: "root", method: "/etcdserverpb.Auth/RoleDelete", about: { role: "ann" }, code: "OK" },
      { user: "ann", method, keys: [{ do: "watch", key: "a" }], code },
    ]);
  });

  test("only the refusals of unidentified callers and failed logins are sampled", async () => {
    expect(new Set(lines.kinds.splice(0))).toEqual(new Set([undefined]));
    for (const [shown, kind] of [[undefined, "request"], [withToken("x.1"), "request"], [ann, undefined]] as const) {
      const watch = server.stream(Watch.method.watch, undefined, shown);
      const denied = { key: utf8("z") };
      watch.send({ requestUnion: { case: "createRequest", value: denied } });
      await watch.next();
      await server.errorOf(KV.method.put, denied, shown);
      await server.errorOf(KV.method.range, denied, shown);
      expect(lines.kinds.splice(0)).toEqual([kind, kind, kind]);
    }
    await server.errorOf(Auth.method.authenticate, { name: "ann", password: "wrong" });
    expect(lines.kinds).toEqual(["login"]);
  });

  test("who disables access control is named, and who deletes himself", async () => {
    await server.call(Auth.method.userAdd, { name: "eve", password: SECRET }, root);
    await server.call(Auth.method.userGrantRole, { user: "eve", role: "root" }, root);
    const eve = await logIn(server, "eve", SECRET);
    await server.call(Auth.method.userDelete, { name: "eve" }, eve);
    await server.call(Auth.method.authDisable, {}, root);
    expect(lines.take().map(({ user, method }) => `${user} ${method}`)).toEqual([
      "root /etcdserverpb.Auth/UserAdd",
      "root /etcdserverpb.Auth/UserGrantRole",
      " /etcdserverpb.Auth/Authenticate",
      "eve /etcdserverpb.Auth/UserDelete",
      "root /etcdserverpb.Auth/AuthDisable",
    ]);
  });

  test("no password, token or value is written, whatever is done with them", async () => {
    const keep = (text: string) => utf8(`${SECRET}-${text}`);
    await server.call(Auth.method.userAdd, { name: "eve", password: SECRET }, root);
    await server.call(Auth.method.userChangePassword, { name: "eve", password: `${SECRET}2` }, root);
    const eve = await logIn(server, "eve", `${SECRET}2`);
    await server.errorOf(Auth.method.authenticate, { name: "eve", password: `${SECRET}3` });
    await server.call(KV.method.put, { key: utf8("a"), value: keep("put") }, ann);
    const compare = { key: utf8("a"), targetUnion: { case: "value" as const, value: keep("compare") } };
    await server.call(KV.method.txn, { compare: [compare], success: [put("a")] }, ann);
    const { leader } = await server.call(Election.method.campaign, { name: utf8("e"), value: keep("c") }, root);
    await server.call(Election.method.proclaim, { leader, value: keep("proclaim") }, root);
    await server.errorOf(KV.method.put, { key: utf8("z"), value: keep("denied") }, eve);
    const text = lines.texts.join("\n");
    expect(text).toContain('"code":"PERMISSION_DENIED"');
    expect(text).not.toContain(SECRET);
    const token = eve.metadata!.get("token")!;
    expect(text).not.toContain(token.split(".")[0]);
  });
});

test("Lock, Election and the others are one line, not one for each request that they make here", async () => {
  const { key } = await server.call(Lock.method.lock, { name: utf8("l") });
  await server.call(Lock.method.unlock, { key });
  const { leader } = await server.call(Election.method.campaign, { name: utf8("e"), value: utf8("x") });
  await server.call(Election.method.resign, { leader });
  const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 100n });
  await server.call(Lease.method.leaseRevoke, { ID });
  const lease = ID.toString(16);
  expect(lines.take()).toMatchObject([
    { method: "/v3lockpb.Lock/Lock", keys: [{ do: "lock", key: "l" }], code: "OK" },
    { method: "/v3lockpb.Lock/Unlock", code: "OK" },
    { method: "/v3electionpb.Election/Campaign", keys: [{ do: "elect", key: "e" }], code: "OK" },
    { method: "/v3electionpb.Election/Resign", code: "OK" },
    { method: "/etcdserverpb.Lease/LeaseGrant", about: { ttl: 100, lease }, code: "OK" },
    { method: "/etcdserverpb.Lease/LeaseRevoke", about: { lease }, code: "OK" },
  ]);
});

test("administration is written down, and looking on is not", async () => {
  const perm = { permType: Permission_Type.READ, key: utf8("a"), rangeEnd: utf8("b") };
  await server.call(Auth.method.roleAdd, { name: "r" });
  await server.call(Auth.method.roleGrantPermission, { name: "r", perm });
  await server.call(Auth.method.roleList, {});
  await server.call(Maintenance.method.status, {});
  await server.call(Maintenance.method.alarm, { action: AlarmRequest_AlarmAction.GET });
  await server.call(Maintenance.method.alarm, { action: AlarmRequest_AlarmAction.DEACTIVATE, alarm: 1 });
  await server.call(KV.method.compact, { revision: 1n });
  const snapshot = server.stream(Maintenance.method.snapshot, {});
  while (await snapshot.next() !== undefined);
  expect(lines.take()).toMatchObject([
    { method: "/etcdserverpb.Auth/RoleAdd", about: { role: "r" } },
    {
      method: "/etcdserverpb.Auth/RoleGrantPermission",
      about: { role: "r", permission: "READ" },
      keys: [{ do: "grant", key: "a", end: "b" }],
    },
    { method: "/etcdserverpb.Maintenance/Alarm", about: { action: "DEACTIVATE" } },
    { method: "/etcdserverpb.KV/Compact", about: { revision: 1 } },
    { method: "/etcdserverpb.Maintenance/Snapshot", code: "OK" },
  ]);
});

test("a change whose client has left is written with its outcome all the same", async () => {
  const { call } = server.startCall(KV.method.put, { key: utf8("a") });
  call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  await server.call(KV.method.put, { key: utf8("b") });
  const method = "/etcdserverpb.KV/Put";
  expect(lines.take()).toMatchObject([
    { method, keys: [{ key: "a" }], revision: 2, code: "OK", unheard: true },
    { method, keys: [{ key: "b" }], revision: 3, code: "OK" },
  ]);
});

test("a line is bounded, whatever a client sends", async () => {
  const long = "k".repeat(100_000);
  await server.call(KV.method.put, { key: utf8(long) });
  await server.call(KV.method.txn, {
    success: Array.from({ length: 100 }, (_, i) => put(`${i}${long.slice(0, 900)}`)),
  });
  await server.errorOf(Auth.method.userGet, { name: long });
  for (const text of lines.texts) expect(text.length).toBeLessThan(AUDIT_RANGES_SIZE_MAX + 4000);
  const [one, many] = lines.take();
  expect(one).toMatchObject({ keys: [{ key: long.slice(0, 1024), keySize: 100_000 }] });
  expect((many.keys as unknown[]).length + (many.keysLeftOut as number)).toBe(100);
});

test("a transaction that is long is not read to its end for its line", () => {
  const { effect, audit } = declaredMethods.get("/etcdserverpb.KV/Txn")!;
  const success = Array.from({ length: 600 }, (_, i) => ({
    request: { case: "requestRange" as const, value: { key: utf8(`${i}`) } },
  }));
  const bytes = toBinary(TxnRequestSchema, create(TxnRequestSchema, { success }));
  // The end of the request is not valid protobuf, which shows that only its beginning is parsed.
  bytes.fill(0xff, -10);
  expect((effect as (request: Uint8Array) => string)(bytes)).toBe("write");
  const { keys, keysLeftOut } = JSON.parse(`{${subjectText(audit!(bytes))}}`);
  expect(keys.length + keysLeftOut).toBe(512);
});

test("while the log takes no lines, and none may be lost, only what others rely on is served", async () => {
  const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 100n });
  lines.takesCalls = false;
  const refused = "14 keelson: refused, because the audit log cannot be written";
  expect(await server.errorOf(KV.method.put, { key: utf8("a") })).toBe(refused);
  expect(await server.errorOf(KV.method.range, { key: utf8("a") })).toBe(refused);
  expect(await server.errorOf(Health.method.check, {})).toBe("no error");
  const keepAlive = server.stream(Lease.method.leaseKeepAlive);
  keepAlive.send({ ID });
  expect(await keepAlive.next()).toMatchObject({ TTL: 100n });
  lines.takesCalls = true;
  expect(await server.errorOf(KV.method.put, { key: utf8("a") })).toBe("no error");
});

test("only health checks and reflection are never audited", () => {
  const unaudited = [...server.methods.keys()].filter((path) => declaredMethods.get(path)!.effect === "none");
  expect(unaudited).toEqual([...server.methods.keys()].filter((path) => path.startsWith("/grpc.")));
});

describe("with chosen prefixes", () => {
  const read = (key: string) => ({ request: { case: "requestRange" as const, value: { key: utf8(key) } } });
  const watch = (key: string) => ({ requestUnion: { case: "createRequest" as const, value: { key: utf8(key) } } });

  beforeEach(async () => {
    await server.stop();
    server = await TestMember.start({ audit: lines, auditedReads: [prefixSpan(utf8("s/"))], txnOperationsMax: 1000 });
  });

  test.each([
    ["s/", "", true],
    ["s/a", "", true],
    ["a", "\0", true],
    ["a", "s/\0", true],
    ["a", "s/", false],
    ["s", "", false],
    ["s0", "\0", false],
    ["s/b", "s/a", false],
  ])("a read from %j to %j is recorded: %p", async (key, rangeEnd, isRecorded) => {
    await server.call(KV.method.range, { key: utf8(key), rangeEnd: utf8(rangeEnd) });
    expect(lines.take()).toHaveLength(Number(isRecorded));
  });

  test("a read names its user and the revision that it has asked for, and no value", async () => {
    await server.call(KV.method.put, { key: utf8("s/a"), value: utf8(SECRET) });
    await server.call(KV.method.put, { key: utf8("s/a") });
    await enableAccess(server, { ann: ["r s/-s0"] });
    const ann = await logIn(server, "ann");
    lines.take();
    await server.call(KV.method.range, { key: utf8("s/a"), revision: 2n }, ann);
    await server.errorOf(KV.method.range, { key: utf8("s/a"), revision: 9n }, ann);
    await server.call(Inspect.method.history, { key: utf8("s/a") }, ann);
    const line = { user: "ann", proof: "simple token", keys: [{ do: "read", key: "s/a" }], code: "OK" };
    expect(lines.take()).toEqual([
      { ...line, method: "/etcdserverpb.KV/Range", about: { revision: 2 }, revision: 3 },
      { ...line, method: "/keelson.v1.Inspect/History" },
    ]);
  });

  test("a comparison is a read", async () => {
    await server.call(KV.method.txn, { compare: [{ key: utf8("s/a") }] });
    expect(lines.take()).toMatchObject([{ keys: [{ do: "compare", key: "s/a" }] }]);
  });

  test.each([20, 900])("%d other reads of a transaction do not hide a chosen one", async (count) => {
    const others = Array.from({ length: count }, (_, i) => read(`${i}`.padEnd(1000, "x")));
    await server.call(KV.method.txn, { success: [...others, read("s/a")] });
    const [{ keys, keysLeftOut }] = lines.take() as { keys: object[]; keysLeftOut: number }[];
    expect(keys.at(-1)).toEqual({ do: "read", key: "s/a" });
    expect(keys.length + keysLeftOut).toBe(count + 1);
  });

  test("one range covers the chosen reads that do not fit into the line", async () => {
    const names = Array.from({ length: 128 }, (_, i) => `s/${227 - i}`.padEnd(100, "x"));
    await server.call(KV.method.txn, { success: names.map((name) => read(name)) });
    const [{ keys, keysLeftOut }] = lines.take() as { keys: object[]; keysLeftOut: number }[];
    const listedCount = names.length - keysLeftOut;
    expect(keys).toEqual([
      ...names.slice(0, listedCount).map((key) => ({ do: "read", key })),
      { do: "read", key: names.at(-1), end: `${names[listedCount]}\0` },
    ]);
  });

  test("a stream has a line for each chosen watcher, and gets no further one while no line may be lost", async () => {
    const stream = server.stream(Watch.method.watch);
    for (const key of ["a", "s/a", "s/b"]) {
      stream.send(watch(key));
      await stream.next();
    }
    expect(lines.take().map(({ keys }) => keys)).toEqual([[{ do: "watch", key: "s/a" }], [{
      do: "watch",
      key: "s/b",
    }]]);
    lines.takesCalls = false;
    stream.send(watch("s/c"));
    await expect(stream.next()).rejects.toThrow("the audit log cannot be written");
  });
});

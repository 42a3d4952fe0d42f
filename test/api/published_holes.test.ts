/**
 * etcd's published access control vulnerabilities, each under its ID, and related attacks. Those that concern ports are
 * in test/http/server/certificates.test.ts and test/robustness/cases/tls.ts, and those of JWTs in
 * test/transport/tokens.
 */
import { describe, expect, test } from "bun:test";
import { latin1, utf8 } from "../../src/base/bytes.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { type Shown, TestMember, type TestMemberOptions } from "../harness/member.ts";
import { plainPasswords } from "../harness/passwords.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { enableAccess, logIn } from "../harness/users.ts";

const DENIED = "7 etcdserver: permission denied";
const INVALID_TOKEN = "16 etcdserver: invalid auth token";
const WRONG_PASSWORD = "3 etcdserver: authentication failed, invalid user ID or password";
const NO_ERROR = "no error";

interface Users {
  readonly server: TestMember;
  readonly root: Shown;
  /** May read and write "a", read "b", and write "c". */
  readonly ann: Shown;
}

async function withUsers(options: TestMemberOptions = {}): Promise<Users> {
  const server = await TestMember.start(options);
  await enableAccess(server, { ann: ["rw a", "r b", "w c"] });
  return { server, root: await logIn(server, "root"), ann: await logIn(server, "ann") };
}

const put = (key: string, rest = {}) => ({
  request: { case: "requestPut" as const, value: { key: utf8(key), ...rest } },
});
const range = (key: string, rest = {}) => ({
  request: { case: "requestRange" as const, value: { key: utf8(key), ...rest } },
});
const remove = (key: string, rest = {}) => ({
  request: { case: "requestDeleteRange" as const, value: { key: utf8(key), ...rest } },
});

test("CVE-2026-44283: prev_kv and leases inside a transaction, however deep", async () => {
  const { server, root, ann } = await withUsers();
  const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 100n }, root);
  await server.call(KV.method.put, { key: utf8("d"), lease: ID }, root);
  const denied = [
    put("c", { prevKv: true }),
    put("a", { lease: ID }),
    remove("c", { prevKv: true }),
    remove("d"),
    range("c"),
    range("a", { rangeEnd: utf8("z") }),
  ];
  for (const operation of denied) {
    const nested = { request: { case: "requestTxn" as const, value: { failure: [operation] } } };
    for (const request of [{ success: [operation] }, { failure: [operation] }, { success: [nested] }]) {
      expect(await server.errorOf(KV.method.txn, request, ann)).toBe(DENIED);
    }
  }
  expect(await server.errorOf(KV.method.txn, { compare: [{ key: utf8("c") }] }, ann)).toBe(DENIED);
  const allowed = { success: [put("a", { prevKv: true }), put("c")] };
  expect(await server.errorOf(KV.method.txn, allowed, ann)).toBe(NO_ERROR);
  await server.stop();
});

test("GHSA-xg4h-6gfc-h4m8: a watch on a key that is granted does not begin to be one on all later keys", async () => {
  const { server, ann } = await withUsers();
  const watch = server.stream(Watch.method.watch, undefined, ann);
  const create = (value: object) => watch.send({ requestUnion: { case: "createRequest", value } });
  const denied = {
    canceled: true,
    cancelReason: "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
    watchId: -1n,
  };
  create({ key: utf8("a"), rangeEnd: Uint8Array.of(0) });
  expect(await watch.next()).toMatchObject(denied);
  create({ rangeEnd: Uint8Array.of(0) });
  expect(await watch.next()).toMatchObject(denied);
  create({ key: utf8("a") });
  expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  await server.stop();
});

test("a nested transaction is no way past the quota, nor past the number of operations", async () => {
  const server = await TestMember.start({ member: { quotaBackendBytes: 100_000 }, txnOperationsMax: 4 });
  const nest = (operations: ReturnType<typeof put>[], depth: number): object => {
    const request = { success: operations };
    return depth === 0
      ? request
      : { success: [{ request: { case: "requestTxn", value: nest(operations, depth - 1) } }] };
  };
  const five = ["a", "b", "c", "d", "e"].map((key) => put(key));
  const large = [put("a", { value: new Uint8Array(100_000) })];
  for (const depth of [0, 1, 3]) {
    expect(await server.errorOf(KV.method.txn, nest(five, depth))).toBe(
      "3 etcdserver: too many operations in txn request",
    );
    expect(await server.errorOf(KV.method.txn, nest(large, depth))).toBe("8 etcdserver: mvcc: database space exceeded");
  }
  expect((await server.call(KV.method.range, { key: utf8("a") })).count).toBe(0n);
  await server.stop();
});

test("CVE-2021-28235: what users log in with is in no log, no error, and not in clear on the disk", async () => {
  const log = new RecordingLog();
  // Each clock reading takes so long that every call is logged as slow.
  const clock = new SimulatedClock({ readingMs: 2 });
  const { server, root } = await withUsers({ clock, warningUnaryMs: 1, member: { log, warningApplyMs: () => 1 } });
  const errors: string[] = [];
  const passwords = ["in clear 1", "in clear 2", "in clear 3"];
  await server.call(Auth.method.userAdd, { name: "eve", password: passwords[0] }, root);
  await server.call(Auth.method.userAdd, { name: "fay", password: passwords[1], options: { noPassword: true } }, root);
  await server.call(Auth.method.userChangePassword, { name: "eve", password: passwords[2] }, root);
  const { token } = await server.call(Auth.method.authenticate, { name: "eve", password: passwords[2] });
  for (const name of ["eve", "fay", "nobody"]) {
    errors.push(await server.errorOf(Auth.method.authenticate, { name, password: passwords[0] }));
  }
  errors.push(await server.errorOf(Auth.method.userAdd, { name: "eve", password: passwords[0] }, root));
  errors.push(await server.errorOf(Auth.method.userAdd, { name: "gil", password: passwords[0].repeat(9) }, root));
  await server.stop();
  const lines = log.lines.map((line) =>
    JSON.stringify(line, (_, value) => typeof value === "bigint" ? `${value}` : value)
  );
  expect(log.with("request stats").length).toBeGreaterThan(5);
  expect(log.with("apply request took too long").length).toBeGreaterThan(5);
  for (const told of [...errors, ...lines]) {
    for (const secret of ["in clear", token.split(".")[0], "plain$"]) expect(told).not.toContain(secret);
  }
  // The test's hasher writes passwords in hexadecimal.
  for (const content of server.disk.contents().values()) expect(latin1(content)).not.toContain("in clear");
});

test("a failed login costs the log a line of bounded length, however long the name", async () => {
  const log = new RecordingLog();
  const { server } = await withUsers({ member: { log } });
  expect(await server.errorOf(Auth.method.authenticate, { name: "n".repeat(1_000_000) })).toBe(WRONG_PASSWORD);
  const [{ fields }] = log.with("invalid authentication was requested");
  expect(fields).toEqual({ user: "n".repeat(1024), error: "auth_failed" });
  await server.stop();
});

describe("a token", () => {
  test("of another cluster opens nothing", async () => {
    const [{ server, ann }, other] = [await withUsers(), await withUsers({ seed: 2 })];
    expect(await other.server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(INVALID_TOKEN);
    await Promise.all([server.stop(), other.server.stop()]);
  });

  test("ends with its user, and is not the next one's of that name", async () => {
    const { server, root, ann } = await withUsers();
    await server.call(Auth.method.userDelete, { name: "ann" }, root);
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(INVALID_TOKEN);
    expect(await server.errorOf(Maintenance.method.status, {}, ann)).toBe(INVALID_TOKEN);
    await server.call(Auth.method.userAdd, { name: "ann", password: "ann" }, root);
    expect(await server.errorOf(Maintenance.method.status, {}, ann)).toBe(INVALID_TOKEN);
    await server.stop();
  });

  test("ends with the password that it was given for", async () => {
    const { server, root, ann } = await withUsers();
    await server.call(Auth.method.userChangePassword, { name: "ann", password: "ann" }, root);
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(INVALID_TOKEN);
    await server.stop();
  });
});

test("a name that is no user's takes as much work to refuse as a wrong password, and the answer is the same", async () => {
  const costs: number[] = [];
  const passwords = {
    ...plainPasswords,
    verify: (password: Uint8Array, hash: string) => {
      costs.push(Number(/\$(\d+)\$/.exec(hash)![1]));
      return plainPasswords.verify(password, hash);
    },
  };
  const { server } = await withUsers({ member: { passwords, bcryptCost: 7 } });
  costs.length = 0;
  const refused = async (name: string) => {
    expect(await server.errorOf(Auth.method.authenticate, { name, password: "wrong" })).toBe(WRONG_PASSWORD);
    return costs.splice(0);
  };
  for (const name of ["ann", "nobody", "", "ann "]) expect([name, ...await refused(name)]).toEqual([name, 7]);
  await server.stop();
});

test("a permission for the first key of a range permits nothing with the whole range", async () => {
  const server = await TestMember.start();
  const key = utf8("a");
  const rangeEnd = utf8("c");
  await enableAccess(server, { reader: ["r a"], writer: ["w a"], both: ["r a", "w A-c"] });
  const [reader, writer, both] = [
    await logIn(server, "reader"),
    await logIn(server, "writer"),
    await logIn(server, "both"),
  ];
  const errorsWith = async (end: { rangeEnd?: Uint8Array }) => [
    await server.errorOf(KV.method.range, { key, ...end }, reader),
    await server.errorOf(KV.method.txn, { compare: [{ key, ...end }] }, reader),
    await server.errorOf(KV.method.txn, { failure: [range("a", end)] }, reader),
    await server.errorOf(KV.method.deleteRange, { key, ...end }, writer),
    await server.errorOf(KV.method.txn, { success: [remove("a", end)] }, writer),
    await server.errorOf(KV.method.deleteRange, { key, ...end, prevKv: true }, both),
    await server.errorOf(KV.method.txn, { success: [remove("a", { ...end, prevKv: true })] }, both),
  ];
  expect(new Set(await errorsWith({}))).toEqual(new Set([NO_ERROR]));
  expect(new Set(await errorsWith({ rangeEnd }))).toEqual(new Set([DENIED]));
  // Only the previous values are forbidden.
  expect(await server.errorOf(KV.method.deleteRange, { key, rangeEnd }, both)).toBe(NO_ERROR);
  await server.stop();
});

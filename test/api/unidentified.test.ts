/** The same rules apply to all callers without a user, whatever credentials they present. */
import type { DescMethod, DescMethodStreaming, DescMethodUnary } from "@bufbuild/protobuf";
import { afterEach, describe, expect, test } from "bun:test";
import { declaredMethods } from "../../src/api/mod.ts";
import { GRACE_MS, GRACE_STREAMS_MAX } from "../../src/api/interceptors/guest_limits.ts";
import { latin1, utf8 } from "../../src/base/bytes.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../src/gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { Inspect } from "../../src/gen/keelson/v1/inspect_pb.ts";
import type { MemberOptions } from "../../src/member/mod.ts";
import type { ClientLimits } from "../../src/transport/admission/mod.ts";
import { Code, metadataFromPairs, PROXY_METADATA } from "../../src/transport/rpc/call/mod.ts";
import { type Shown, TestMember } from "../harness/member.ts";
import { disableElsewhere, enableAccess, logIn, plainReason, withToken } from "../harness/users.ts";

const NO_USER = "etcdserver: user name is empty";
const INVALID = "etcdserver: invalid auth token";
const DENIED = "etcdserver: permission denied";
const TOKEN_TTL_MS = 10_000;
const key = utf8("a");
const A = { key };
const CREATE = { requestUnion: { case: "createRequest", value: A } } as const;
const NAMELESS = { certificate: utf8("") };
const ROOT = { certificate: utf8("root") };
const PROXIED = { metadata: metadataFromPairs([[PROXY_METADATA, "true"]]) };

type Canceled = { readonly cancelReason?: string };

let server: TestMember;
afterEach(() => server.stop());

async function start(member: Partial<MemberOptions> = {}, limits?: ClientLimits): Promise<void> {
  const stranger = { usernames: ["oidc:eve"], untilMs: Infinity };
  const providerTokens = {
    known: (token: string) => token === "of.a.stranger" ? stranger : undefined,
    verify: () => Promise.resolve(undefined),
  };
  server = await TestMember.start({
    member: { certificateUser: latin1, providerTokens, tokenTtlMs: TOKEN_TTL_MS, ...member },
    limits,
  });
  await enableAccess(server, { ann: ["rw a"], guest: ["rw p"] }, ROOT);
}

async function expiredToken(): Promise<Shown> {
  const shown = await logIn(server, "ann");
  await server.call(KV.method.range, A, shown);
  await server.clock.advance(6 * TOKEN_TTL_MS);
  return shown;
}

/** Asks a method about the private key, in whichever of these fields it has. Returns its error or cancel reason. */
async function ask(rpc: DescMethod, shown: Shown): Promise<string> {
  const request = {
    ...{ key, prefix: key, ID: 7n, TTL: 60n, lease: 7n, compare: [A], creates: [A], ...CREATE },
    name: rpc.parent === Auth ? "ann" : key,
  };
  try {
    if (rpc.methodKind === "unary") {
      await server.call(rpc as DescMethodUnary, request, shown);
      return "";
    }
    const isBidi = rpc.methodKind === "bidi_streaming";
    const stream = server.stream(rpc as DescMethodStreaming, isBidi ? undefined : request, shown);
    if (isBidi) stream.send(request);
    const first = await stream.next() as Canceled & { message?: { value: Canceled } };
    return plainReason((first.message?.value ?? first).cancelReason ?? "");
  } catch (error) {
    return (error as Error).message;
  }
}

async function askAll(shown: Shown): Promise<Record<string, string>> {
  const errors: Record<string, string> = {};
  for (const [path, { access, descriptor }] of declaredMethods) {
    if (access !== "open") errors[path] = await ask(descriptor, shown);
  }
  return errors;
}

describe.each<[string, () => Shown | Promise<Shown>, string]>([
  ["no credential", () => ({}), NO_USER],
  ["a certificate without a name", () => NAMELESS, DENIED],
  ["a proxy's certificate", () => ({ ...ROOT, ...PROXIED }), DENIED],
  ["a wrong token", () => withToken("wrong.1"), INVALID],
  ["a token from the future", () => withToken("wrong.99999"), INVALID],
  ["an expired token", expiredToken, INVALID],
  ["a wrong signature", () => withToken("a.b.c"), INVALID],
  ["an OIDC token without a user", () => withToken("of.a.stranger"), DENIED],
])("a caller with %s", (_, show, refusal) => {
  test("causes no entry by any method, and uses no lease", async () => {
    await start();
    const shown = await show();
    const before = server.member.raftStatus.commitIndex;
    const errors = Object.entries(await askAll(shown));
    expect(server.member.raftStatus.commitIndex - before).toBe(0);
    for (const [path, error] of errors) if (path.includes(".Lease/")) expect([path, error]).toEqual([path, refusal]);
  });

  test("uses up only the guests' rate, is still told to log in, and can do so", async () => {
    await start({}, { requestsMax: 40 });
    const shown = await show();
    await server.clock.advance(5000);
    for (let i = 0; i < 25; i++) {
      for (const rpc of [KV.method.put, Lease.method.leaseKeepAlive, Watch.method.watch]) {
        expect(await ask(rpc, shown)).toBe(refusal);
      }
    }
    expect(await ask(KV.method.range, shown)).toBe(refusal);
    expect(server.budget.guests.recentLimit(server.clock.monotonicMs())).toBe("--max-requests-per-second");
    expect(await ask(KV.method.range, await logIn(server, "ann"))).toBe("");
  });
});

test("watch streams beyond the guests' limits are few, and end with a status on which clients retry", async () => {
  await start({}, { requestsMax: 40 });
  const open = () => server.stream(Watch.method.watch, undefined, withToken("a.b.c"));
  // The second round shows that the streams of the first no longer count.
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 40; i++) await ask(KV.method.put, {});
    const streams = Array.from({ length: GRACE_STREAMS_MAX + 5 }, open);
    await server.clock.settle();
    expect(streams.filter(({ call }) => !call.isClosed)).toHaveLength(GRACE_STREAMS_MAX);
    await server.clock.advance(GRACE_MS);
    for (const stream of streams) await expect(stream.next()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
  }
});

test("AuthStatus tells a caller without a credential what it tells root", async () => {
  await start();
  expect(await server.call(Auth.method.authStatus, {})).toEqual(await server.call(Auth.method.authStatus, {}, ROOT));
});

test("as in etcd, a caller without a credential who asks about itself is not found", async () => {
  await start();
  expect(await server.errorOf(Auth.method.userGet, { name: "" })).toBe("9 etcdserver: user name not found");
});

test("a certificate without a name passes etcd's health checks, also through a proxy", async () => {
  await start();
  for (const shown of [NAMELESS, { ...NAMELESS, ...PROXIED }]) {
    expect(await ask(KV.method.range, shown)).toBe(DENIED);
    for (const rpc of [Cluster.method.memberList, Maintenance.method.alarm, Maintenance.method.status]) {
      expect(await ask(rpc, shown)).toBe("");
    }
  }
});

test("beyond the guests' limits, the calls that precede a login and health checks are still served", async () => {
  await start({}, { requestsMax: 40 });
  await server.clock.advance(5000);
  for (let i = 0; i < 40; i++) await ask(KV.method.put, {});
  expect(server.budget.guests.recentLimit(server.clock.monotonicMs())).toBe("--max-requests-per-second");
  for (const rpc of [Inspect.method.whoAmI, Auth.method.authStatus]) expect(await ask(rpc, {})).toBe("");
  for (const rpc of [Cluster.method.memberList, Maintenance.method.alarm, Maintenance.method.status]) {
    expect(await ask(rpc, NAMELESS)).toBe("");
  }
});

test("where guests are confined, `auth disable` gives a token's open streams nothing", async () => {
  await start({ guestRole: "guest", protection: { settings: ["--auth-guest-role"] } });
  const ann = await logIn(server, "ann");
  const [watching, empty] = [0, 1].map(() => server.stream(Watch.method.watch, undefined, ann));
  watching.send(CREATE);
  await watching.next();
  await disableElsewhere(server);
  await server.call(KV.method.put, A, ROOT);
  await expect(watching.next()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
  empty.send(CREATE);
  expect(plainReason((await empty.next())!.cancelReason)).toBe(INVALID);
});

test("no method gives a confined guest more after `auth disable`", async () => {
  await start({ guestRole: "guest", protection: { settings: ["--auth-guest-role"] } });
  await server.call(Lease.method.leaseGrant, { ID: 7n, TTL: 600n }, ROOT);
  await server.call(KV.method.put, { key, lease: 7n }, ROOT);
  const before = await askAll({});
  const oldToken = await logIn(server, "root");
  expect(Object.keys(before).filter((path) => before[path] === "").sort())
    .toEqual(["/etcdserverpb.Auth/AuthStatus", "/keelson.v1.Inspect/WhoAmI"]);
  await disableElsewhere(server);
  for (const shown of [{}, NAMELESS, { ...ROOT, ...PROXIED }, withToken("a.b.c"), oldToken]) {
    expect(await askAll(shown)).toEqual(before);
    await server.call(KV.method.range, { key: utf8("p") }, shown);
    expect(await server.errorOf(KV.method.put, { key: utf8("p") }, shown)).toEndWith(NO_USER);
  }
  await server.call(Auth.method.authEnable, {}, ROOT);
});

test("the scheme of a token may have any letter case", async () => {
  await start();
  const token = (await logIn(server, "ann")).metadata!.get("token");
  const readWith = (scheme: string) =>
    ask(KV.method.range, { metadata: metadataFromPairs([["authorization", scheme + token]]) });
  for (const scheme of ["", "Bearer ", "bearer ", "BEARER  "]) expect(await readWith(scheme)).toBe("");
  for (const scheme of ["bearer", "Digest "]) expect(await readWith(scheme)).toBe(INVALID);
});

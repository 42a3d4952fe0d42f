/** Tests which lasting calls end when their credential expires or is revoked, and which continue. */
import { afterEach, expect, spyOn, test } from "bun:test";
import { latin1, utf8 } from "../../src/base/bytes.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { Auth as KeelsonAuth } from "../../src/gen/keelson/v1/auth_pb.ts";
import { Watch as PageWatch } from "../../src/gen/keelson/v1/watch_pb.ts";
import { Election } from "../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../src/gen/v3lockpb/lock_pb.ts";
import { PROVIDER_LEEWAY_MS } from "../../src/io/tokens.ts";
import { CREDENTIAL_REVIEW_MS } from "../../src/member/facade/open_credentials.ts";
import type { MemberOptions } from "../../src/member/mod.ts";
import { OpenCalls } from "../../src/member/tokens/open_calls.ts";
import { factsOf, metadataFromPairs, type RpcError } from "../../src/transport/rpc/call/mod.ts";
import { IssuedTokens, JwtTokens, readKeySet } from "../../src/transport/tokens/mod.ts";
import { ISSUER, type IssuerKey, issueToken, keySetOf, newIssuerKey } from "../harness/issuer.ts";
import { TestMember } from "../harness/member.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { enableAccess, logIn, permissionOf, withToken } from "../harness/users.ts";

type Shown = Parameters<TestMember["stream"]>[2];

const OPEN = "open";
const ENDED = "14 WATCH_TOKEN_ENDED";
const INVALID = "16 INVALID_AUTH_TOKEN";
/** As in etcd, Lock gives its errors the code UNKNOWN. */
const LOCK_INVALID = "2 INVALID_AUTH_TOKEN";
const TOKEN_LIFE_MS = 60_000;
const NAME = utf8("a");
const [OLD, NEXT] = [newIssuerKey("old"), newIssuerKey("next")];

const clock = new SimulatedClock();
let server: TestMember;
afterEach(() => server.stop());

/** Starts a member on which the lease 1 holds the lock NAME, and the lease 2 can wait for it. */
async function start(member: Partial<MemberOptions>): Promise<void> {
  server = await TestMember.start({ clock, member });
  for (const ID of [1n, 2n]) await server.call(Lease.method.leaseGrant, { ID, TTL: 10_000n });
  await server.call(Lock.method.lock, { name: NAME, lease: 1n });
  await enableAccess(server, { "ann": ["rw a-b"], "oidc:ann": ["rw a-b"] });
}

const textOf = (error: RpcError) => `${error.code} ${factsOf(error).reason}`;

/** Opens one call of each lasting kind. The result always says how each has ended so far. */
async function openCalls(shown: Shown) {
  const ends = { watch: OPEN, page: OPEN, observe: OPEN, election: OPEN, keepAlive: OPEN, lock: OPEN };
  const follow = async (kind: keyof typeof ends, stream: { receive(): Promise<unknown> }) => {
    try {
      while (await stream.receive() !== undefined);
      ends[kind] = "ended without an error";
    } catch (error) {
      ends[kind] = textOf(error as RpcError);
    }
  };
  const create = { requestUnion: { case: "createRequest", value: { key: NAME } } } as const;
  const watch = server.stream(Watch.method.watch, undefined, shown);
  const keepAlive = server.stream(Lease.method.leaseKeepAlive, undefined, shown);
  watch.send(create);
  keepAlive.send({ ID: 2n });
  void follow("watch", watch);
  void follow("page", server.stream(PageWatch.method.watch, { creates: [{ key: NAME }] }, shown));
  void follow("observe", server.stream(PageWatch.method.observe, { key: NAME }, shown));
  void follow("election", server.stream(Election.method.observe, { name: NAME }, shown));
  void follow("keepAlive", keepAlive);
  server.startCall(Lock.method.lock, { name: NAME, lease: 2n }, shown).response.catch((error) =>
    ends.lock = textOf(error)
  );
  await clock.advance(CREDENTIAL_REVIEW_MS);
  expect(Object.values(ends)).toEqual(Array(6).fill(OPEN));
  return ends;
}

const WITHDRAWN = {
  watch: ENDED,
  page: ENDED,
  observe: ENDED,
  election: ENDED,
  keepAlive: INVALID,
  lock: LOCK_INVALID,
};

async function waiterCount(shown: Shown): Promise<bigint> {
  return (await server.call(KV.method.range, { key: utf8("a/2") }, shown)).count;
}

async function startWithProvider() {
  const keys = { current: readKeySet(keySetOf(OLD)), hasFailed: false, isNew: () => false, refresh: async () => [] };
  const names = { usernameClaim: "sub", usernamePrefix: "oidc:", groupsClaim: "", groupsPrefix: "" };
  const rules = { issuer: ISSUER, audiences: ["keelson"], ...names };
  const providerTokens = new IssuedTokens(rules, keys, clock, new RecordingLog());
  await start({ providerTokens });
  // The token is verified at once, because the simulated clock does not wait for the runtime's cryptography.
  const token = await issueToken(OLD, { sub: "ann" }, clock.wallMs());
  await providerTokens.verify(token);
  return { ann: withToken(token), publish: (...all: IssuerKey[]) => keys.current = readKeySet(keySetOf(...all)) };
}

async function startWithJwts() {
  const keysOf = (...secrets: string[]) => ({
    method: "HS256",
    sign: utf8(secrets[0]),
    verify: secrets.map((secret) => ({ methods: ["HS256"], key: utf8(secret) })),
  });
  let keys = keysOf("old");
  const signedTokens = new JwtTokens(() => keys, TOKEN_LIFE_MS, clock);
  await start({ signedTokens });
  const jwt = async (username = "ann") => {
    const token = await signedTokens.sign(username, server.member.facade.usage.authRevision);
    await signedTokens.verify(token);
    return token;
  };
  return { jwt, trust: (...secrets: string[]) => keys = keysOf(...secrets) };
}

test("the expiry of an OIDC token ends the streams that send changes, with UNAVAILABLE", async () => {
  const ends = await openCalls((await startWithProvider()).ann);
  await clock.advance(TOKEN_LIFE_MS + PROVIDER_LEEWAY_MS - 3 * CREDENTIAL_REVIEW_MS);
  expect(ends.watch).toBe(OPEN);
  await clock.advance(4 * CREDENTIAL_REVIEW_MS);
  expect(ends).toEqual({ ...WITHDRAWN, keepAlive: OPEN, lock: OPEN });
});

test("a stream whose token has expired ends even if a watcher cannot be prepared for resumption", async () => {
  const ends = await openCalls((await startWithProvider()).ann);
  await clock.advance(TOKEN_LIFE_MS);
  await server.call(Auth.method.userRevokeRole, { name: "oidc:ann", role: "oidc:ann" }, await logIn(server, "root"));
  await clock.advance(PROVIDER_LEEWAY_MS + 5000);
  expect(ends).toMatchObject({ watch: ENDED, page: ENDED, observe: ENDED });
});

test("a withdrawn OIDC key ends every call, and a new key beside it none", async () => {
  const { ann, publish } = await startWithProvider();
  const ends = await openCalls(ann);
  publish(NEXT, OLD);
  await clock.advance(2 * CREDENTIAL_REVIEW_MS);
  expect(Object.values(ends)).toEqual(Array(6).fill(OPEN));
  publish(NEXT);
  await clock.advance(2 * CREDENTIAL_REVIEW_MS);
  expect(ends).toEqual(WITHDRAWN);
  expect(await waiterCount(await logIn(server, "root"))).toBe(0n);
});

test("a JWT's expiry and a new key end no call, but the removal of its key ends all", async () => {
  const { jwt, trust } = await startWithJwts();
  const ends = await openCalls(withToken(await jwt()));
  trust("next", "old");
  await clock.advance(2 * TOKEN_LIFE_MS);
  expect(Object.values(ends)).toEqual(Array(6).fill(OPEN));
  trust("next");
  await clock.advance(3 * CREDENTIAL_REVIEW_MS);
  expect(ends).toEqual(WITHDRAWN);
});

test("a new watcher is refused alone after a JWT's expiry, unless Go's client can resume the others", async () => {
  const { jwt } = await startWithJwts();
  const create = { requestUnion: { case: "createRequest", value: { key: NAME } } } as const;
  const token = await jwt();
  const fromGo = { metadata: metadataFromPairs([["token", token], ["client-api-version", "3.7"]]) };
  const empty = server.stream(Watch.method.watch, undefined, fromGo);
  const [other, go] = [withToken(token), fromGo].map((shown) => server.stream(Watch.method.watch, undefined, shown));
  for (const watch of [other, go]) {
    watch.send(create);
    await watch.next();
  }
  await clock.advance(2 * TOKEN_LIFE_MS);
  await server.call(KV.method.range, { key: NAME }, withToken(await jwt()));
  for (const watch of [empty, other]) {
    watch.send(create);
    expect((await watch.next())!.cancelReason).toContain("invalid auth token");
  }
  go.send(create);
  await expect(go.next()).rejects.toThrow("credentials of this watch are out of date");
});

/** Watches NAME as Go's client does, just after a change. `rest` has what follows, up to the error. */
async function watchAfterChange(token?: string) {
  const pairs: [string, string][] = token === undefined ? [] : [["token", token]];
  const shown = { metadata: metadataFromPairs([...pairs, ["client-api-version", "3.7"]]) };
  await server.call(KV.method.put, { key: NAME }, shown);
  const watch = server.stream(Watch.method.watch, undefined, shown);
  const create = () => watch.send({ requestUnion: { case: "createRequest", value: { key: NAME } } });
  create();
  const { revision } = (await watch.next())!.header!;
  const readRest = async () => {
    const seen: string[] = [];
    try {
      for (let response; (response = await watch.receive()) !== undefined;) {
        seen.push(`${response.events.length} events at start + ${response.header!.revision - revision}`);
      }
    } catch (error) {
      seen.push(textOf(error as RpcError));
    }
    return seen;
  };
  return { create, rest: readRest() };
}

const AT_START = "0 events at start + 0";
const OUTDATED = "14 WATCH_CREDENTIALS_EXPIRED";
const tokenIn = (shown: Shown) => shown!.metadata!.get("token")!;

test("a watch that a different password ends gets progress at its start, and nothing that was withheld", async () => {
  await start({});
  const root = await logIn(server, "root");
  const { rest } = await watchAfterChange(tokenIn(await logIn(server, "ann")));
  await server.call(Auth.method.userRevokeRole, { name: "ann", role: "ann" }, root);
  await server.call(KV.method.put, { key: utf8("other") }, root);
  await server.call(KV.method.put, { key: NAME }, root);
  await server.call(Auth.method.userChangePassword, { name: "ann", password: "new" }, root);
  await server.call(Auth.method.userGrantRole, { user: "ann", role: "ann" }, root);
  expect(await clock.run(rest)).toEqual([AT_START, OUTDATED]);
});

test("a watch that ends because authentication is enabled gets progress at its start", async () => {
  server = await TestMember.start({ clock });
  const { rest } = await watchAfterChange();
  await enableAccess(server, {});
  expect(await clock.run(rest)).toEqual([AT_START, OUTDATED]);
});

test("a suspended watch whose key is withdrawn gets progress at its start", async () => {
  const { jwt, trust } = await startWithJwts();
  const { rest } = await watchAfterChange(await jwt());
  await server.call(Auth.method.userRevokeRole, { name: "ann", role: "ann" }, withToken(await jwt("root")));
  trust("next");
  await clock.advance(6 * CREDENTIAL_REVIEW_MS);
  expect(await clock.run(rest)).toEqual([AT_START, ENDED]);
});

test("a watch that ends for a renewed JWT gets progress at its start", async () => {
  const { jwt } = await startWithJwts();
  const { create, rest } = await watchAfterChange(await jwt());
  await clock.advance(2 * TOKEN_LIFE_MS);
  await server.call(KV.method.range, { key: NAME }, withToken(await jwt()));
  create();
  expect(await clock.run(rest)).toEqual([AT_START, OUTDATED]);
});

test("a watch that ends for a suspected logout gets progress at its start", async () => {
  await start({});
  const ann = await logIn(server, "ann");
  using add = spyOn(OpenCalls.prototype, "add");
  const { rest } = await watchAfterChange(tokenIn(ann));
  // A member does this for an unknown token after it has installed a snapshot with logouts.
  for (const { end } of (add.mock.contexts[0] as OpenCalls).all()) end?.("possible");
  expect(await clock.run(rest)).toEqual([AT_START, OUTDATED]);
});

test("a logout sends no progress, since clients do not resume after it", async () => {
  await start({});
  const ann = await logIn(server, "ann");
  const { rest } = await watchAfterChange(tokenIn(ann));
  await server.call(KeelsonAuth.method.logout, {}, ann);
  expect(await clock.run(rest)).toEqual([INVALID]);
});

test("a logout ends every call, and the waiter leaves the lock's queue", async () => {
  await start({});
  const ann = await logIn(server, "ann");
  const ends = await openCalls(ann);
  await server.call(KeelsonAuth.method.logout, {}, ann);
  await clock.advance(100);
  expect(Object.values(ends)).toEqual([...Array(5).fill(INVALID), LOCK_INVALID]);
  expect(await waiterCount(await logIn(server, "root"))).toBe(0n);
});

test("a different password ends every call, and a change of another user none", async () => {
  await start({});
  const root = await logIn(server, "root");
  const ends = await openCalls(await logIn(server, "ann"));
  await server.call(Auth.method.userDelete, { name: "oidc:ann" }, root);
  await clock.advance(2 * CREDENTIAL_REVIEW_MS);
  expect(Object.values(ends)).toEqual(Array(6).fill(OPEN));
  await server.call(Auth.method.userChangePassword, { name: "ann", password: "new" }, root);
  await clock.advance(2 * CREDENTIAL_REVIEW_MS);
  expect(Object.values(ends)).not.toContain(OPEN);
  expect(ends.keepAlive).toBe(INVALID);
});

test("the deletion of a certificate's user ends its calls, except for the watches, which are suspended", async () => {
  await start({ certificateUser: latin1 });
  const ends = await openCalls({ certificate: utf8("ann") });
  await server.call(Auth.method.userDelete, { name: "ann" }, await logIn(server, "root"));
  await clock.advance(2 * CREDENTIAL_REVIEW_MS);
  const denied = "7 PERMISSION_DENIED";
  expect(ends).toMatchObject({ watch: OPEN, election: denied, keepAlive: denied, lock: "2 PERMISSION_DENIED" });
});

test.each(["no role", "read only", "deleted"])(
  "a waiter leaves the queue as soon as its user loses access (%s)",
  async (loss) => {
    const { ann } = await startWithProvider();
    const root = await logIn(server, "root");
    const ends = await openCalls(ann);
    const name = "oidc:ann";
    await server.call(Auth.method.roleAdd, { name: "unrelated" }, root);
    await clock.advance(2 * CREDENTIAL_REVIEW_MS);
    expect([ends.lock, await waiterCount(root)]).toEqual([OPEN, 1n]);
    if (loss === "no role") await server.call(Auth.method.userRevokeRole, { name, role: name }, root);
    else if (loss === "deleted") await server.call(Auth.method.userDelete, { name }, root);
    else await server.call(Auth.method.roleGrantPermission, { name, perm: permissionOf("r a-b") }, root);
    await clock.advance(2 * CREDENTIAL_REVIEW_MS);
    expect([ends.lock, await waiterCount(root)]).toEqual(["2 PERMISSION_DENIED", 0n]);
  },
);

test("a snapshot ends when its caller is no longer an administrator", async () => {
  await start({});
  const root = await logIn(server, "root");
  for (const key of "abcd") await server.call(KV.method.put, { key: utf8(key), value: new Uint8Array(1 << 20) }, root);
  await server.call(Auth.method.userGrantRole, { user: "ann", role: "root" }, root);
  const snapshot = server.stream(Maintenance.method.snapshot, {}, await logIn(server, "ann"));
  await snapshot.next();
  await server.call(Auth.method.userRevokeRole, { name: "ann", role: "root" }, root);
  await clock.advance(2 * CREDENTIAL_REVIEW_MS);
  const readAll = async () => {
    while (await snapshot.next() !== undefined);
  };
  await expect(readAll()).rejects.toThrow("permission denied");
});

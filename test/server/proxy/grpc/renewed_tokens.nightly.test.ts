/** A watch stream whose token has ended, at a member, on a front thread, and through the gRPC proxy. */

import { afterAll, describe, expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { connect, GrpcTransport } from "../../../../src/client/grpc/mod.ts";
import { connect as connectOverHttp } from "../../../../src/client/mod.ts";
import { Auth, type Init, KV, Watch, type WatchCreateRequest } from "../../../../src/client/messages/mod.ts";
import { callUnary } from "../../../../src/client/transport.ts";
import type { Person, ProviderTokens, SignedTokens, TokenClaims } from "../../../../src/io/tokens.ts";
import { Code, type Method } from "../../../../src/transport/rpc/call/mod.ts";
import { until } from "../../../harness/until.ts";
import { startServer } from "../../../http/support.ts";
import { startProxy } from "./support.ts";

const REFUSED = "etcdserver: invalid auth token";
const ENDED = "WATCH_CREDENTIALS_EXPIRED";

const TOKEN_ENDED = "WATCH_TOKEN_ENDED";

/** The member's view of each JWT. A test lets one expire by changing that. */
const claims = new Map<string, { -readonly [Key in keyof TokenClaims]: TokenClaims[Key] }>();
const people = new Map<string, Person>();
const valid = <Token extends { untilMs: number }>(found?: Token) =>
  found !== undefined && found.untilMs > Date.now() ? found : undefined;
const providerTokens: ProviderTokens = {
  known: (token) => valid(people.get(token)),
  verify: (token) => Promise.resolve(valid(people.get(token))),
};
const signedTokens: SignedTokens = {
  sign: (username, authRevision) => Promise.resolve(jwtOf(username, 60, authRevision)),
  known: (token) => valid(claims.get(token)),
  verify: (token) => Promise.resolve(valid(claims.get(token))),
};

/** Whatever name the JWT shows, the member takes it for root's. */
function jwtOf(username: string, lifeSeconds: number, revision: number): string {
  const exp = Math.floor(Date.now() / 1000) + lifeSeconds;
  const token = `e30.${Buffer.from(JSON.stringify({ username, revision, exp })).toString("base64url")}.${claims.size}`;
  claims.set(token, { username: "root", authRevision: revision, untilMs: Infinity });
  return token;
}

function oidcTokenOf(person: Omit<Person, "usernames">): string {
  const token = `e30.e30.${people.size}`;
  people.set(token, { usernames: ["oidc:ann", "root"], ...person });
  return token;
}

describe.each(["a member", "a front thread", "the proxy"])("at %s", async (route) => {
  let methods: readonly Method[] = [];
  const ringSize = route === "a front thread" ? 1 << 20 : undefined;
  const member = await startServer((all) => (methods = all, { ringSize }), { providerTokens, signedTokens });
  const proxy = route === "the proxy" ? await startProxy(member.url) : undefined;
  const root = connect(member.url, { user: "root", password: "root" });
  const connections: GrpcTransport[] = [];
  await root.call(Auth.userAdd, { name: "root", password: "root" });
  await root.call(Auth.userGrantRole, { user: "root", role: "root" });
  await root.call(Auth.enable, {});
  const { authRevision } = await root.call(Auth.status, {});
  const tokenOf = (user: string, lifeSeconds: number) => jwtOf(user, lifeSeconds, Number(authRevision));
  afterAll(async () => {
    for (const each of [root, ...connections]) each.close();
    await proxy?.stop();
    await member.stop();
  });

  const fromNow = async () => ({ start_revision: BigInt((await root.list("other")).revision) });
  const newConnection = () => connections[connections.push(new GrpcTransport((proxy?.doors ?? member).url)) - 1];
  const read = (connection: GrpcTransport, token: string) =>
    callUnary(connection, KV.range.path, KV.range.request.encode({ key: utf8("a") }), [["token", token]], undefined);

  /** Opens a stream as a new user. Its JWT has expired for all but the member, which accepts it until `expire`. */
  function open(oidcToken?: string) {
    const user = `user ${claims.size}`;
    const token = oidcToken ?? tokenOf(user, -60);
    const connection = newConnection();
    const seen: string[] = [];
    const call = connection.open(Watch.watch.path, [["token", token], ["client-api-version", "3.7"]], {
      onMessage(message) {
        const { watch_id, created, cancel_reason, events, header } = Watch.watch.response.decode(message);
        const progress = `progress of ${watch_id} at ${header!.revision}`;
        seen.push(cancel_reason.split(" desc = ").at(-1) || (created ? "created" : events.length ? "event" : progress));
      },
      onEnd: (error) => seen.push(error!.reason),
    });
    /** Resolves to the responses up to the one that concerns the new watcher. */
    async function create(key: string, more: Init<WatchCreateRequest> = {}): Promise<string[]> {
      seen.length = 0;
      call.send(Watch.watch.request.encode({ create_request: { key: utf8(key), ...more } }));
      await until(
        () => ["created", REFUSED, ENDED, TOKEN_ENDED].includes(seen.at(-1)!),
        "a response to the new watcher",
      );
      return [...seen];
    }
    const expire = () => claims.get(token)!.untilMs = 0;
    return { connection, token, renewed: tokenOf(user, 60), seen, create, expire };
  }

  test("the stream ends without progress if its watchers can resume, and no request counts as failed", async () => {
    const stream = open();
    const { endedCounts } = methods.find(({ path }) => path === Watch.watch.path)!.metrics!;
    await stream.create("quiet", await fromNow());
    await stream.create("busy");
    for (const key of ["busy", "other", "other"]) await root.put(key, "x");
    await until(() => stream.seen.includes("event"), "the event");
    stream.expire();
    await read(stream.connection, stream.renewed);
    expect(await stream.create("new")).toEqual([ENDED]);
    expect(endedCounts[Code.UNAVAILABLE]).toBe(0);
    if (proxy === undefined) expect(endedCounts[Code.OK]).toBe(1);
  });

  test("only a watcher that would resume at a compacted revision gets progress", async () => {
    const stream = open();
    const before = (await root.list("other")).revision;
    await stream.create("quiet", { watch_id: 1n });
    await stream.create("busy", { watch_id: 2n });
    await stream.create("quiet", { watch_id: 3n, start_revision: BigInt(before + 2) });
    await stream.create("busy", { watch_id: 4n, filters: [0] });
    for (const key of ["busy", "other", "other"]) await root.put(key, "x");
    await until(() => stream.seen.includes("event"), "the event");
    await root.call(KV.compact, { revision: BigInt(before + 2) });
    stream.expire();
    await read(stream.connection, stream.renewed);
    expect(await stream.create("new")).toEqual([1, 4].map((id) => `progress of ${id} at ${before + 3}`).concat(ENDED));
  });

  test("a watcher that would resume before its start gets progress, if a newer JWT ends its stream", async () => {
    const stream = open();
    await root.put("changed", "before the start");
    const { revision } = await root.list("changed");
    await stream.create("changed", { watch_id: 1n });
    stream.expire();
    await read(stream.connection, stream.renewed);
    expect(await stream.create("new")).toEqual([`progress of 1 at ${revision}`, ENDED]);
  });

  test("a watcher that would resume before its start gets progress, if its token's key is withdrawn", async () => {
    let isWithdrawn = false;
    const stream = open(oidcTokenOf({ untilMs: Infinity, signer: { isWithdrawn: () => isWithdrawn } }));
    await root.put("changed", "before the start");
    const { revision } = await root.list("changed");
    await stream.create("changed", { watch_id: 1n });
    isWithdrawn = true;
    expect(await stream.create("new")).toEqual([`progress of 1 at ${revision}`, TOKEN_ENDED]);
  });

  test("a token on another connection counts only while the stream's own has carried no other call", async () => {
    for (const isShared of [false, true]) {
      const stream = open();
      await stream.create("quiet", await fromNow());
      if (isShared) await read(stream.connection, stream.token);
      stream.expire();
      await read(newConnection(), stream.renewed);
      expect(await stream.create("new")).toEqual([isShared ? REFUSED : ENDED]);
      if (!isShared) continue;
      await read(stream.connection, tokenOf("another user", 60));
      expect(await stream.create("new")).toEqual([REFUSED]);
      await read(stream.connection, stream.renewed);
      expect(await stream.create("new")).toEqual([ENDED]);
    }
  });

  test("the expiry of an OIDC token ends a quiet stream, after progress for only the watchers that need it", async () => {
    const { endedCounts } = methods.find(({ path }) => path === Watch.watch.path)!.metrics!;
    const failedCount = endedCounts[Code.UNAVAILABLE];
    const before = (await root.list("other")).revision;
    const stream = open(oidcTokenOf({ untilMs: Date.now() + 1500 }));
    await stream.create("quiet", { watch_id: 1n });
    await stream.create("busy", { watch_id: 2n });
    for (const key of ["other", "busy", "other"]) await root.put(key, "x");
    await root.call(KV.compact, { revision: BigInt(before + 3) });
    await until(() => stream.seen.includes(TOKEN_ENDED), "the end of the stream");
    expect(stream.seen).toEqual(["created", "event", `progress of 1 at ${before + 3}`, TOKEN_ENDED]);
    expect(endedCounts[Code.UNAVAILABLE]).toBe(failedCount);
  });

  test("a new watcher ends a stream whose key was withdrawn, instead of being created or refused", async () => {
    let isWithdrawn = false;
    const stream = open(oidcTokenOf({ untilMs: Infinity, signer: { isWithdrawn: () => isWithdrawn } }));
    await stream.create("quiet", await fromNow());
    isWithdrawn = true;
    expect(await stream.create("new")).toEqual([TOKEN_ENDED]);
  });

  test.each([["gRPC", connect], ["HTTP", connectOverHttp]] as const)(
    "our client resumes over %s with its current token, loses no event, and ends without a valid one",
    async (protocol, connectTo) => {
      let token = oidcTokenOf({ untilMs: Date.now() + 1000 });
      const shown = new Set<string>();
      const url = (protocol === "gRPC" ? proxy?.doors ?? member : member).url;
      const etcd = connectTo(url, { token: () => (shown.add(token), token) });
      const { revision } = await etcd.list("counter");
      const [busy, quiet] = ["counter", "rare"].map((key) =>
        etcd.watch(key, { fromRevision: revision + 1 })[Symbol.asyncIterator]()
      );
      const nextText = async (events: typeof busy) => {
        const { value } = await events.next();
        return value?.type === "put" ? value.entry.text() : value;
      };
      const rare = nextText(quiet);
      token = oidcTokenOf({ untilMs: Infinity });
      for (let count = 0; shown.size < 2; count++) {
        await root.put("counter", `${count}`);
        expect(await nextText(busy)).toBe(`${count}`);
      }
      await root.put("rare", "last");
      expect(await rare).toBe("last");
      await etcd.close();

      const fixed = connectTo(url, { token: oidcTokenOf({ untilMs: Date.now() + 500 }) });
      await expect(fixed.watch("rare")[Symbol.asyncIterator]().next()).rejects.toThrow("invalid auth token");
      await fixed.close();
    },
    15_000,
  );

  // A client of the proxy has no other endpoint to which its newer token could have gone.
  if (proxy !== undefined) return;

  test("a token on another connection also counts after a login on the stream's own", async () => {
    const stream = open();
    const login = Auth.authenticate.request.encode({ name: "root", password: "root" });
    await stream.create("quiet");
    await callUnary(stream.connection, Auth.authenticate.path, login, [], undefined);
    stream.expire();
    expect(await stream.create("new")).toEqual([REFUSED]);
    await read(newConnection(), stream.renewed);
    expect(await stream.create("new")).toEqual([ENDED]);
  });
});

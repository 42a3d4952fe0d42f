/** Logins that wait for the one thread that hashes passwords. */
import { create, toBinary } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { utf8Text } from "../../../src/base/bytes.ts";
import { Auth, AuthenticateRequestSchema } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import type { PasswordHasher } from "../../../src/io/passwords.ts";
import { AuthStore } from "../../../src/state/auth/mod.ts";
import type { BudgetShare } from "../../../src/transport/admission/mod.ts";
import { Code, RpcError, startUnary, type UnaryMethod } from "../../../src/transport/rpc/call/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { plainPasswords } from "../../harness/passwords.ts";
import { enableAccess } from "../../harness/users.ts";

const WRONG = "etcdserver: authentication failed, invalid user ID or password";

let server: TestMember;
/** The passwords whose comparison has begun, in order. */
let hashed: string[];
/** Comparisons end only once it is resolved. */
let gate: PromiseWithResolvers<void>;
let shares: Map<string, BudgetShare>;

beforeEach(async () => {
  hashed = [];
  gate = Promise.withResolvers();
  shares = new Map();
  const passwords: PasswordHasher = {
    ...plainPasswords,
    concurrency: 1,
    async verify(password, hash) {
      hashed.push(utf8Text(password));
      await gate.promise;
      return plainPasswords.verify(password, hash);
    },
  };
  server = await TestMember.start({ member: { passwords }, budget: 32 << 20 });
  await enableAccess(server, { ann: [], bob: [] });
});
afterEach(() => server.stop());

function logIn(peer: string, name: string, password: string) {
  const method = server.methods.get("/etcdserverpb.Auth/Authenticate") as UnaryMethod;
  if (!shares.has(peer)) shares.set(peer, server.budget.share(peer));
  const request = toBinary(AuthenticateRequestSchema, create(AuthenticateRequestSchema, { name, password }));
  const call = startUnary(method, request, { peer, budget: shares.get(peer) });
  return {
    outcome: call.response.then(() => "token", (error: RpcError) => error.message),
    cancel: () => call.cancel(new RpcError(Code.CANCELED, "context canceled")),
  };
}

async function finish(logins: readonly { outcome: Promise<string> }[]): Promise<string[]> {
  await server.clock.settle();
  gate.resolve();
  return await server.clock.run(Promise.all(logins.map(({ outcome }) => outcome)));
}

test("a fleet that logs in at once is served, and its password is hashed once", async () => {
  const fleet = Array.from({ length: 1000 }, (_, i) => logIn(`10.0.${i >> 8}.${i & 255}:1`, "ann", "ann"));
  expect(new Set(await finish(fleet))).toEqual(new Set(["token"]));
  expect(hashed).toEqual(["ann"]);
});

test("any number of logins wait, one is hashed at a time, and every guess costs a hash", async () => {
  const guesses = Array.from({ length: 600 }, () => logIn("10.0.0.1:1", "ann", "guess"));
  await server.clock.settle();
  expect(hashed).toHaveLength(1);
  expect(new Set(await finish(guesses))).toEqual(new Set([WRONG]));
  expect(hashed).toHaveLength(600);
});

test("addresses take turns, and so do the connections of one address", async () => {
  const send = (peer: string, ...passwords: string[]) => passwords.map((password) => logIn(peer, "ann", password));
  await finish([
    ...send("10.0.0.1:1", "first", "a1", "a2", "a3"),
    ...send("10.0.0.1:2", "b1"),
    ...send("10.0.0.2:1", "c1", "c2"),
  ]);
  expect(hashed).toEqual(["first", "a1", "c1", "b1", "c2", "a2", "a3"]);
});

test("a login that is canceled while it waits holds nothing and is not hashed", async () => {
  const [first, canceled, last] = ["first", "canceled", "last"].map((text, i) => logIn(`10.0.0.${i}:1`, "ann", text));
  await server.clock.settle();
  expect(shares.get("10.0.0.1:1")!.used).toBeGreaterThan(0);
  canceled.cancel();
  await server.clock.settle();
  expect(shares.get("10.0.0.1:1")!.used).toBe(0);
  await finish([first, last]);
  expect(hashed).toEqual(["first", "last"]);
});

test("a remembered password waits like a wrong one, so canceled guesses tell nothing", async () => {
  await finish([logIn("10.0.0.1:1", "ann", "ann")]);
  gate = Promise.withResolvers();
  const [busy, right] = [logIn("10.0.0.2:1", "bob", "guess"), logIn("10.0.0.2:1", "ann", "ann")];
  await server.clock.run(server.call(Auth.method.authStatus, {}).catch(() => {}));
  right.cancel();
  expect(await finish([busy, right])).toEqual([WRONG, "context canceled"]);
});

test("waiting logins cannot exceed their client's memory, and other clients are served", async () => {
  const large = Array.from({ length: 20 }, () => logIn("10.0.0.1:1", "n".repeat(1 << 20), "guess"));
  const outcomes = await finish([...large, logIn("10.0.0.2:1", "bob", "bob")]);
  expect(outcomes[0]).toBe(WRONG);
  expect(outcomes[19]).toContain("too many logins of this client are waiting");
  expect(outcomes[20]).toBe("token");
});

test("a login is not repeated for a change of another user, but fails after a change of its own password", async () => {
  const { auth } = server.member.keyspace;
  const [ann, bob] = [logIn("10.0.0.1:1", "ann", "ann"), logIn("10.0.0.2:1", "bob", "bob")];
  await server.clock.settle();
  auth.changePassword("ann", { plain: "", hashed: btoa(await plainPasswords.hash(new Uint8Array(1), 4)) });
  const adding = spyOn(auth, "checkLogin").mockImplementation(function (...args) {
    auth.addRole(`role-${adding.mock.calls.length}`);
    return AuthStore.prototype.checkLogin.apply(auth, args);
  });
  expect(await finish([ann, bob])).toEqual([WRONG, "token"]);
  expect(adding.mock.calls.filter(([name]) => name === "bob")).toHaveLength(1);
});

import { afterEach, expect, test } from "bun:test";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Auth as KeelsonAuth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import type { SignedTokens } from "../../../src/io/tokens.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { at, cluster, follower, INVALID, KEY, leader, logIn, start, VALID } from "../tokens/support.ts";

afterEach(() => cluster.stopAll());

/** A token is the JSON of its claims. */
const signedTokens: SignedTokens = {
  sign: async (username, authRevision, binding) => JSON.stringify({ username, authRevision, binding }),
  known: () => undefined,
  verify: async (token) => ({ ...JSON.parse(token), untilMs: Infinity }),
};

const put = (token: string) => at(leader, token).errorOf(KV.method.put, { key: KEY });

test("a JWT from another incarnation or another auth revision cannot write", async () => {
  const claims = JSON.parse(await start(1, { signedTokens }));
  const { binding } = claims;
  const putWith = (changes: object) => put(JSON.stringify({ ...claims, ...changes }));
  const marks = { [leader.running.id.toString(16)]: "00" };
  expect([await putWith({}), await putWith({ binding: undefined })]).toEqual([VALID, VALID]);
  expect(await putWith({ binding: { ...binding, marks } })).toBe(INVALID);
  // A member that has joined later knows no marks.
  expect(await putWith({ binding: { ...binding, marks: {} } })).toBe(VALID);
  expect(await putWith({ binding: { ...binding, clusterId: "1" } })).toBe(INVALID);
  expect(await putWith({ authRevision: claims.authRevision + 1 })).toContain("revision of auth store is old");
  await at(leader, await logIn()).call(Auth.method.userChangePassword, { name: "ann", password: "new" });
  expect(await putWith({})).toContain("revision of auth store is old");
});

test("a new JWT waits at a member that lags, and is then served", async () => {
  const first = await start(3, { signedTokens });
  cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== follower.running.id;
  await at(leader, first).call(Auth.method.roleAdd, { name: "new" });
  const { result } = at(follower, await logIn()).begin(KV.method.range, { key: KEY, serializable: true });
  await cluster.clock.advance(300);
  cluster.network.filter = () => true;
  expect(await cluster.wait(result)).toBe("done");
});

test("a logout with a JWT says what to do instead", async () => {
  const token = await start(1, { signedTokens });
  expect(await at(leader, token).errorOf(KeelsonAuth.method.logout)).toContain("give its user a different password");
  expect(await put(token)).toBe(VALID);
});

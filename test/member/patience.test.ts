/** How long reads, writes, logins and checks of tokens wait, and what they report afterwards. */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test } from "bun:test";
import { concatBytes, EMPTY_BYTES } from "../../src/base/bytes.ts";
import { MessageType } from "../../src/cluster/raft/mod.ts";
import * as auth from "../../src/gen/etcdserverpb/auth_pb.ts";
import type { Patience } from "../../src/member/common/mod.ts";
import { ANONYMOUS } from "../../src/member/mod.ts";
import { callUnary, Code } from "../../src/transport/rpc/call/mod.ts";
import { RaftOperation } from "../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../harness/cluster.ts";
import { withToken } from "../harness/users.ts";
import { untilEqual } from "./cluster_support.ts";
import { servicesOf } from "../harness/services.ts";

const HASTY = { isClosed: false };
const PATIENT = { isClosed: false, deadlineMs: 1e12 };

let cluster: SimulatedCluster;
let leader: ClusterMember;
let follower: ClusterMember;

beforeEach(async () => {
  cluster = await SimulatedCluster.start(3);
  leader = await cluster.untilLeader();
  [follower] = cluster.others(leader);
});
afterEach(() => cluster.stopAll());

const propose = (operation: number, body: Uint8Array, call?: Patience) =>
  new Promise((done) =>
    follower.running.facade.propose(ANONYMOUS, operation, body, (_, error) => done(error ?? "applied"), undefined, call)
  );
const addRole = (name: string, call: Patience) =>
  propose(
    RaftOperation.AUTH_ROLE_ADD,
    toBinary(auth.AuthRoleAddRequestSchema, create(auth.AuthRoleAddRequestSchema, { name })),
    call,
  );
const logIn = ({ running }: ClusterMember, call: Patience) =>
  running.facade.logins.logIn("root", "root", { ...call, peer: "", onCancel() {} }).then((result) =>
    typeof result === "string" ? result : fromBinary(auth.AuthenticateResponseSchema, concatBytes(result.body as never))
  );
const userOf = async (token: string, call: Patience) => {
  const caller = await follower.running.facade.callerOf({ ...call, ...withToken(token) } as never);
  return typeof caller === "string" ? caller : caller.identify();
};

async function enableAuth(): Promise<void> {
  const { hashed } = await leader.running.facade.logins.hash("root", "root") as { hashed: string };
  const user = create(auth.AuthUserAddRequestSchema, { name: "root", hashedPassword: hashed });
  const grant = create(auth.AuthUserGrantRoleRequestSchema, { user: "root", role: "root" });
  await cluster.wait(propose(RaftOperation.AUTH_USER_ADD, toBinary(auth.AuthUserAddRequestSchema, user)));
  await cluster.wait(propose(RaftOperation.AUTH_USER_GRANT_ROLE, toBinary(auth.AuthUserGrantRoleRequestSchema, grant)));
  await cluster.wait(propose(RaftOperation.AUTH_ENABLE, EMPTY_BYTES));
  await untilEqual(cluster);
}

/** The follower keeps its leader, but gets no entries. */
function starveFollower(): void {
  cluster.network.filter = ({ to, type }) => to !== follower.running.id || type !== MessageType.APPEND;
}

test("a write outlasts the request timeout only if it has a deadline and may be in the log", async () => {
  cluster.network.filter = ({ type }) => type !== MessageType.APPEND_RESPONSE;
  const patient = addRole("a", PATIENT);
  expect(await cluster.wait(addRole("b", HASTY))).toBe("timeout");
  await cluster.clock.advance(10_000);
  cluster.network.filter = ({ type }) => type !== MessageType.PROPOSAL;
  expect(await cluster.wait(patient)).toBe("applied");
  await untilEqual(cluster);
  expect(await cluster.wait(addRole("c", PATIENT), 8000)).toBe("timeout");
});

test("a write with a deadline gets the request timeout again when it is proposed again", async () => {
  const [third] = cluster.others(leader).filter((machine) => machine !== follower);
  cluster.network.filter = ({ type }) => type !== MessageType.PROPOSAL;
  const [patient, hasty] = [addRole("a", PATIENT), addRole("b", HASTY)];
  for (const [from, to] of [[leader, third], [third, leader]]) {
    await cluster.clock.advance(5000);
    if (to === leader) cluster.network.filter = () => true;
    await cluster.clockUntilSettled((settle) => from.running.moveLeader(to.running.id, settle));
  }
  expect(await cluster.wait(Promise.all([patient, hasty]))).toEqual(["applied", expect.stringMatching(/^timeout/)]);
});

test("a read outlasts the request timeout only while its member applies entries", async () => {
  cluster.network.filter = ({ type }) => type !== MessageType.READ_INDEX;
  let result: string | undefined;
  follower.running.linearizableRead((error) => result = error ?? "read", PATIENT);
  for (let second = 0; second < 10; second++) {
    await cluster.wait(addRole(`${second}`, HASTY));
    await cluster.clock.advance(1000);
  }
  expect(result).toBeUndefined();
  await cluster.clock.advance(7000);
  expect(result).toBe("timeout");
});

test("a token that is newer than the state is waited for, and a wait that ends does not call it invalid", async () => {
  await enableAuth();
  starveFollower();
  const { token } = await cluster.wait(logIn(leader, HASTY)) as { token: string };
  expect(await cluster.wait(userOf(token, HASTY))).toBe("timeout");
  const patient = userOf(token, HASTY);
  await cluster.clock.advance(5000);
  cluster.network.filter = () => true;
  expect(await cluster.wait(patient)).toMatchObject({ username: "root" });
  expect(await cluster.wait(userOf("forged.999999", HASTY), 110)).toBe("invalid_auth_token");
});

test.each([MessageType.READ_INDEX, MessageType.PROPOSAL])(
  "a login whose message %d is lost with the leader is repeated at its successor",
  async (lost) => {
    await enableAuth();
    cluster.network.filter = ({ type, to }) => {
      if (type === lost && to === leader.running.id) cluster.isolate(leader);
      return true;
    };
    expect(await cluster.wait(logIn(follower, HASTY), 5000)).toHaveProperty("token");
  },
);

test("a login with a deadline outlasts a long loss of the quorum", async () => {
  await enableAuth();
  cluster.isolate(follower);
  const patient = logIn(follower, PATIENT);
  expect(await cluster.wait(logIn(follower, HASTY))).toBe("timeout");
  await cluster.clock.advance(10_000);
  cluster.network.heal();
  expect(await cluster.wait(patient)).toHaveProperty("token");
});

test("a login that times out fails in a way that Go's client retries; with hasleader it waits out an election", async () => {
  await enableAuth();
  const methods = servicesOf(follower.running, cluster.clock);
  const method = methods.find(({ path }) => path === "/etcdserverpb.Auth/Authenticate") as never;
  const request = create(auth.AuthenticateRequestSchema, { name: "root", password: "root" });
  const call = (...metadata: [string, string][]) =>
    callUnary(method, toBinary(auth.AuthenticateRequestSchema, request), { metadata: new Map(metadata) } as never)
      .catch(({ code, message }) => [code, message]);
  cluster.isolate(follower);
  while (follower.running.raftStatus.leader !== 0n) await cluster.clock.advance(100);
  expect(await cluster.wait(call(["hasleader", "true"]))).toEqual([
    Code.UNAVAILABLE,
    expect.stringContaining("keelson: the login did not complete (etcdserver: request timed out"),
  ]);
  expect(await cluster.wait(call(["hasleader", "true"]))).toEqual([Code.UNAVAILABLE, "etcdserver: no leader"]);
});

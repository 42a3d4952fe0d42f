import { expect, test } from "bun:test";
import { condition } from "../../../src/base/conditions/condition.ts";
import { KEELSON_VERSION } from "../../../src/base/version.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { ConsoleMode, Inspect, Role, Severity } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { NO_PROCESS_STATISTICS } from "../../../src/member/common/process_statistics.ts";
import { Histogram } from "../../../src/base/histogram.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { enableAccess, logIn, withToken } from "../../harness/users.ts";

const { overview, series, whoAmI } = Inspect.method;

test("the overview comes at once, and again every two seconds, with what has changed", async () => {
  const member = await TestMember.start();
  const stream = member.stream(overview, {});
  const first = (await stream.next())!;
  expect(first).toMatchObject({
    summary: "Healthy: single member, no fault tolerance",
    isServing: true,
    findings: [],
    revision: 1n,
  });
  expect(first.members).toHaveLength(1);
  expect(first.members[0]).toMatchObject({ name: "test", role: Role.LEADER, isUp: true, version: "3.7.5" });
  expect(first.members[0].keelsonVersion).toBe(KEELSON_VERSION);
  await member.call(KV.method.put, { key: utf8("a") });
  const next = stream.receive();
  await member.clock.advance(2000);
  expect(await next).toMatchObject({ revision: 2n, keyCount: 1n });
  await member.stop();
});

test("the overview tells how the backup is doing, and only an administrator where it is", async () => {
  const backup = {
    isOnDuty: true,
    location: "s3://bucket/prod",
    keyFile: "/etc/key",
    timeline: "2-a",
    firstMs: 1000,
    restorableMs: 3000,
    lagMs: 2500.4,
    baseMs: 1000,
    failureCount: 0,
    isEmpty: false,
    verifiedMs: 0,
  };
  const member = await TestMember.start({
    member: { processStatistics: () => ({ ...NO_PROCESS_STATISTICS, backup }) },
  });
  expect(await member.stream(overview, {}).next()).toMatchObject({
    backup: {
      isOnDuty: true,
      timeline: "2-a",
      firstMs: 1000n,
      restorableMs: 3000n,
      lagMs: 2500n,
      baseMs: 1000n,
      verifiedMs: 0n,
    },
  });
  await enableAccess(member, { alice: ["r a"] });
  for (const [user, location, keyFile] of [["root", "s3://bucket/prod", "/etc/key"], ["alice", "", "KEY_FILE"]]) {
    const stream = member.stream(overview, {}, await logIn(member, user));
    expect(await stream.next()).toMatchObject({
      backup: { location, keyFile },
      members: [{ backup: { location, keyFile } }],
    });
  }
  await member.stop();
});

test("only an administrator sees the roles and keys that a condition names", async () => {
  const conditions = [
    condition("USERS_FILE_DOUBTFUL", { doubts: ["role private has an empty prefix"] }),
    condition("GRANTS_UNDECLARED", { grants: ["user private has role a"], commands: ["user revoke-role private a"] }),
  ];
  const member = await TestMember.start({ member: { processConditions: () => conditions } });
  await enableAccess(member, { alice: ["r a"] });
  for (const user of ["root", "alice"]) {
    const { members, findings } = (await member.stream(overview, {}, await logIn(member, user)).next())!;
    expect(findings.map(({ code }) => code)).toEqual(conditions.map(({ code }) => code));
    for (const text of [members[0].conditions, ...findings.map(({ what, remedy }) => what + remedy)]) {
      expect(text.includes("private")).toBe(user === "root");
    }
  }
  await member.stop();
});

test("a slow round trip stops being a finding after five minutes", async () => {
  const seconds = new Histogram([0.01, 1]);
  const peerLatencies: { memberId: bigint; seconds: Histogram }[] = [];
  const member = await TestMember.start({
    member: { processStatistics: () => ({ ...NO_PROCESS_STATISTICS, peerLatencies }) },
  });
  const look = async () => {
    const stream = member.stream(overview, {});
    const response = (await stream.next())!;
    stream.call.cancel(new RpcError(Code.CANCELED, "done"));
    return response;
  };
  peerLatencies.push({ memberId: (await look()).members[0].memberId, seconds });
  seconds.observe(1);
  await member.clock.advance(240_000);
  expect((await look()).findings).toMatchObject([{ what: expect.stringContaining("round-trip time") }]);
  await member.clock.advance(70_000);
  expect((await look()).findings).toEqual([]);
  await member.stop();
});

test("the overview lists what the autopilot has done, and warns of a refusal that is in force", async () => {
  const refusal = "not removing db3: no quorum would remain";
  const events = [{ timeMs: 1000.4, text: "promoted db2", isRefusal: false }, {
    timeMs: 2000,
    text: refusal,
    isRefusal: true,
  }];
  const member = await TestMember.start({
    member: {
      processStatistics: () => ({ ...NO_PROCESS_STATISTICS, autopilotEvents: events }),
      processConditions: () => [condition("UNPLACED", { error: refusal })],
    },
  });
  expect(await member.stream(overview, {}).next()).toMatchObject({
    autopilotEvents: [
      { timeMs: 2000n, text: `test: ${refusal}`, severity: Severity.WARNING },
      { timeMs: 1000n, text: "test: promoted db2", severity: Severity.UNSPECIFIED },
    ],
    findings: [{ code: "UNPLACED", about: "test", what: `autopilot: ${refusal}`, severity: Severity.WARNING }],
  });
  await member.stop();
});

test("the overview ends with the right to it, and nobody is looked at for nobody", async () => {
  const member = await TestMember.start();
  const timersBefore = member.clock.timerCount;
  const stream = member.stream(overview, {});
  await stream.next();
  expect(member.clock.timerCount).toBe(timersBefore + 1);
  await enableAccess(member, {});
  const ended = stream.receive().then(() => "goes on", (reason: Error) => reason.message);
  await member.clock.advance(2000);
  expect(await ended).toBe("etcdserver: user name is empty");
  expect(member.clock.timerCount).toBe(timersBefore);
  await member.stop();
});

test("everybody may ask who they are, and learns no more before a login", async () => {
  const member = await TestMember.start();
  expect(await member.call(whoAmI, {})).toMatchObject({
    user: "",
    isAccessControlEnabled: false,
    isAdmin: true,
    consoleMode: ConsoleMode.OFF,
    memberName: "test",
  });
  await enableAccess(member, { alice: [] });
  const nobody = { user: "", isAccessControlEnabled: true, isAdmin: false, memberName: "", roles: [] };
  expect(await member.call(whoAmI, {})).toMatchObject(nobody);
  expect(await member.call(whoAmI, {}, withToken("made-up.1"))).toMatchObject(nobody);
  const alice = await logIn(member, "alice");
  expect(await member.call(whoAmI, {}, alice)).toMatchObject({ user: "alice", isAdmin: false, roles: ["alice"] });
  expect(await member.call(whoAmI, {}, await logIn(member, "root"))).toMatchObject({ user: "root", isAdmin: true });
  await member.stop();
});

test("the last hour is remembered by 5 seconds, the last day by minutes", async () => {
  const member = await TestMember.start();
  for (let i = 0; i < 24; i++) {
    await member.call(KV.method.put, { key: utf8("a") });
    await member.clock.advance(5000);
  }
  const valuesOf = async (name: string, isDay: boolean) => {
    const { stepMs, lines } = await member.call(series, { isDay });
    expect(stepMs).toBe(isDay ? 60_000n : 5000n);
    return lines.find((line) => line.name === name)!.values;
  };
  const puts = await valuesOf("puts_per_second", false);
  expect(puts).toHaveLength(25);
  expect(puts.at(-1)).toBeCloseTo(0.2);
  expect(await valuesOf("keys", true)).toEqual([expect.closeTo(11 / 12), 1]);
  await member.stop();
});

test("a restricted user is told the number of keys that they may read", async () => {
  const member = await TestMember.start();
  for (const key of ["a/1", "a/2", "b/1"]) await member.call(KV.method.put, { key: utf8(key) });
  await enableAccess(member, { alice: ["r a-b"] });
  const countFor = async (user: string) =>
    (await member.stream(overview, {}, await logIn(member, user)).next())!.keyCount;
  expect([await countFor("root"), await countFor("alice")]).toEqual([3n, 2n]);
  await member.stop();
});

test("the overview flags certificates as `doctor` does", async () => {
  const member = await TestMember.start({
    member: { processStatistics: () => ({ ...NO_PROCESS_STATISTICS, certificateEndMs: 1 }) },
  });
  await member.clock.advance(10);
  expect((await member.stream(overview, {}).next())!.findings).toMatchObject([{ what: "has an expired certificate" }]);
  await member.stop();
});

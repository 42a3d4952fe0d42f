import assert from "node:assert/strict";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { delay } from "../../harness/until.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";
import { grpc } from "../failover/callers.ts";
import { describeFailures, Load, longestMs, type Script } from "../failover/load.ts";
import { APPLICATION, enableAuth, logIn, ROOT } from "../failover/operator.ts";
import { put } from "../failover/scripts.ts";

/** This exceeds the request timeout, so a write that is postponed by every role change would fail. */
const CHANGING_MS = 9000;
const ADMINISTRATOR_COUNT = 4;
const PAUSE_MS = 20;

export const unrelatedRoles: Case = {
  name: "unrelated_roles",
  about: "no put fails at any member while four clients of the leader add roles without a pause",
  isTimed: true,
  async run(context) {
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"]);
    const leader = await cluster.leader();
    await enableAuth(leader);
    const root = await logIn(leader, ROOT);
    const token = await logIn(leader, APPLICATION);
    const addRole: Script = async ({ key, call }) => void await call(Auth.method.roleAdd, { name: key });
    const load = new Load();
    for (const { name, url } of cluster.members) load.repeat(name, grpc({ url, token }), put, PAUSE_MS);
    for (let i = 0; i < ADMINISTRATOR_COUNT; i++) {
      load.repeat("administrator", grpc({ url: leader.url, token: root }), addRole, 0);
    }
    await load.during(() => delay(CHANGING_MS));
    const summary = [...Map.groupBy(load.calls, ({ member }) => member)]
      .map(([member, calls]) => `${member}: ${calls.length} calls, the longest ${longestMs(calls)} ms`).join("; ");
    const failures = describeFailures(load.calls);
    assert(failures.length === 0, [...failures, summary].join("\n"));
    await load.verify(grpc({ url: leader.url, token }), context.directory);
    return summary;
  },
};

import { until } from "../../harness/until.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";

/** This exceeds every member's request timeout, even for the requests that etcd lets time out twice. */
const TIMEOUT_MS = 30_000;
const KEY = btoa("key");

/** The requests that need a quorum or a leader. */
const REQUESTS: readonly (readonly [path: string, request: unknown])[] = [
  ["kv/put", { key: KEY, value: KEY }],
  ["kv/deleterange", { key: KEY }],
  ["kv/txn", { success: [{ requestPut: { key: KEY } }] }],
  ["kv/txn", { success: [{ requestRange: { key: KEY } }] }],
  ["kv/compaction", { revision: "1" }],
  ["kv/range", { key: KEY }],
  ["lease/grant", { TTL: "60" }],
  ["lease/revoke", { ID: "5" }],
  ["lease/timetolive", { ID: "5" }],
  ["lease/timetolive", { ID: "99" }],
  ["lease/keepalive", { ID: "5" }],
  ["maintenance/alarm", {}],
  ["maintenance/alarm", { action: "ACTIVATE", memberID: "1", alarm: "NOSPACE" }],
  ["cluster/member/list", { linearizable: true }],
  ["cluster/member/promote", { ID: "1" }],
];

export const clusterNoQuorum: Case = {
  name: "cluster_no_quorum",
  about: "what a member answers that the others have left alone",
  isTimed: true,
  async run(context) {
    const [etcd, subject] = await Promise.all([
      answersOfLastMember(context, "etcd"),
      answersOfLastMember(context, "subject"),
    ]);
    expectEqual("answers without a quorum", etcd.join("\n"), subject.join("\n"));
    return `${REQUESTS.length} requests`;
  },
};

async function answersOfLastMember(context: Context, kind: "etcd" | "subject"): Promise<string[]> {
  const cluster = await Cluster.start(context, [kind, kind, kind]);
  await cluster.ask("lease/grant", { ID: "5", TTL: "600" });
  const leader = await cluster.leader();
  const last = cluster.members.find((member) => member !== leader)!;
  for (const member of cluster.members) if (member !== last) await member.stop("SIGKILL");
  await until(
    async () => {
      const { leader } = await cluster.status(last);
      return leader === undefined || leader === "0";
    },
    `${last} knows that there is no leader`,
    SETTLING,
  );
  return await Promise.all(REQUESTS.map(async ([path, request]) => {
    const answer = await fetch(`${last.url}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const { error, code, message } = await answer.json() as { error?: unknown; code?: number; message?: string };
    return `${path} ${JSON.stringify(request)}: ${answer.status} ${JSON.stringify(error ?? { code, message })}`;
  }));
}

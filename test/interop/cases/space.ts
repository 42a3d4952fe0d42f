import { delay, until } from "../../harness/until.ts";
import { type Case, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";

/**
 * Compares what happens when the quota is exceeded, what frees space again, and what the maintenance calls report
 * meanwhile.
 */
export const space: Case = {
  name: "space",
  about: "the quota, its alarm, automatic compaction, maintenance calls, answered as by etcd",
  async run(context) {
    const stories = Object.entries(STORIES);
    for (const [name, { flags, tell }] of stories) {
      const [etcd, subject] = await context.startBoth(flags);
      // etcd now and then takes seconds to settle the version of its storage.
      await Promise.all([untilCluster(etcd, "3.7.0"), untilCluster(subject, "3.7.0")]);
      const [expected, actual] = await Promise.all([tell(etcd), tell(subject)]);
      expectEqual(name, expected.join("\n"), actual.join("\n"));
      await Promise.all([etcd.stop(), subject.stop()]);
    }
    return `${stories.length} stories`;
  },
};

interface Story {
  readonly flags: string[];
  /** Returns what was seen, a line each. */
  tell(server: Server): Promise<string[]>;
}

const base64 = (text: string) => Buffer.from(text).toString("base64");
const ALL = { key: "AA==", range_end: "AA==" };
const PUT = { request_put: { key: base64("small"), value: base64("1") } };
const DELETE = { request_delete_range: { key: base64("nothing") } };
const RANGE = { request_range: { key: base64("big/0") } };

/** These fields differ between the servers, because Keelson counts the quota in bytes and etcd in pages. */
const NOT_COMPARED = new Set([
  ...["revision", "raft_term", "raftTerm", "raftIndex", "raftAppliedIndex", "create_revision", "mod_revision"],
  ...["count", "deleted", "kvs", "hash", "compact_revision", "hash_revision", "dbSize", "dbSizeInUse"],
]);

const STORIES: Record<string, Story> = {
  "a quota used up": {
    flags: ["--quota-backend-bytes=2000000"],
    async tell(server) {
      const seen: string[] = [];
      const ask = async (path: string, request: unknown) =>
        void seen.push(`${path} ${JSON.stringify(request)}\n  ${await post(server, path, request)}`);
      seen.push(await fill(server));
      await ask("/v3/maintenance/alarm", {});
      await ask("/v3/maintenance/alarm", { action: "GET", alarm: "CORRUPT" });
      seen.push(await get(server, "/health"), await get(server, "/health?exclude=NOSPACE"));
      seen.push(await get(server, "/readyz"), await get(server, "/livez"));
      await ask("/v3/maintenance/status", {});
      for (
        const [path, request] of [
          ["/v3/kv/put", { key: base64("small") }],
          ["/v3/lease/grant", { TTL: 60, ID: 5 }],
          ["/v3/lease/revoke", { ID: 5 }],
          ["/v3/lease/leases", {}],
          ["/v3/kv/txn", { success: [PUT] }],
          ["/v3/kv/txn", { failure: [PUT] }],
          ["/v3/kv/txn", { success: [{ request_txn: { failure: [PUT] } }] }],
          ["/v3/kv/txn", { success: [DELETE, RANGE] }],
          ["/v3/kv/txn", { success: [RANGE] }],
          ["/v3/kv/range", { ...ALL, limit: 1 }],
          ["/v3/kv/deleterange", { key: base64("big/"), range_end: base64("big0") }],
          ["/v3/maintenance/hashkv", {}],
        ] as const
      ) await ask(path, request);
      const revision = await revisionOf(server);
      seen.push(await post(server, "/v3/kv/compaction", { revision, physical: true }));
      // Freeing space does not clear the alarm by itself.
      await post(server, "/v3/maintenance/defragment", {});
      await ask("/v3/kv/put", { key: base64("small") });
      const { member_id } = JSON.parse(await raw(server, "/v3/kv/range", ALL)).header;
      await ask("/v3/maintenance/alarm", { action: "DEACTIVATE", memberID: "1", alarm: "NOSPACE" });
      await ask("/v3/maintenance/alarm", { action: "DEACTIVATE", memberID: member_id, alarm: "NOSPACE" });
      await ask("/v3/maintenance/alarm", { action: "DEACTIVATE", memberID: member_id, alarm: "NOSPACE" });
      await ask("/v3/kv/put", { key: base64("small") });
      await ask("/v3/lease/grant", { TTL: 60, ID: 5 });
      seen.push(await get(server, "/health"));
      return seen;
    },
  },

  "an alarm that outlives a restart": {
    flags: ["--quota-backend-bytes=1000000"],
    async tell(server) {
      await fill(server);
      const seen = [await post(server, "/v3/maintenance/alarm", {})];
      await server.restart("SIGKILL");
      seen.push(await post(server, "/v3/maintenance/alarm", {}));
      seen.push(await post(server, "/v3/kv/put", { key: base64("small") }));
      return seen;
    },
  },

  "no bound": {
    flags: ["--quota-backend-bytes=-1", "--log-level=info"],
    async tell(server) {
      const value = base64("v".repeat(100_000));
      for (let i = 0; i < 10; i++) await post(server, "/v3/kv/put", { key: base64(`big/${i}`), value });
      return [
        await post(server, "/v3/maintenance/status", {}),
        metric(await get(server, "/metrics"), "etcd_server_quota_backend_bytes"),
        ...logLines(server, "quota"),
      ];
    },
  },

  "more than is good": {
    flags: ["--quota-backend-bytes=10000000000", "--log-level=info"],
    async tell(server) {
      return [await post(server, "/v3/maintenance/status", {}), ...logLines(server, "quota")];
    },
  },

  "periodic compaction": {
    flags: ["--auto-compaction-retention=1s", "--log-level=info"],
    async tell(server) {
      for (let i = 0; i < 10; i++) {
        await post(server, "/v3/kv/put", { key: base64("key"), value: base64(`${i}`) });
        await delay(100);
      }
      const head = await revisionOf(server);
      const isCompacted = () => server.log().includes(`"completed auto periodic compaction","revision":${head},`);
      await until(isCompacted, "everything before the last write is compacted");
      const seen = [`head ${head}`];
      for (const revision of [2, head - 1, head]) {
        seen.push(await post(server, "/v3/kv/range", { key: base64("key"), revision }));
      }
      // The number of lines depends on the time of the start, but their messages and fields do not.
      const lines = logLines(server, "auto periodic compaction").map((line) => line.replace(/"revision":\d+/, ""));
      return [...seen, ...new Set(lines)];
    },
  },

  "maintenance": {
    flags: ["--log-level=info"],
    async tell(server) {
      const seen = [await post(server, "/v3/maintenance/status", {}), await get(server, "/version")];
      const ask = async (path: string, request: unknown) =>
        void seen.push(`${path} ${JSON.stringify(request)}\n  ${await post(server, path, request)}`);
      const { member_id } = JSON.parse(await raw(server, "/v3/kv/range", ALL)).header;
      await ask("/v3/maintenance/transfer-leadership", { targetID: member_id });
      await ask("/v3/maintenance/transfer-leadership", { targetID: "77" });
      await ask("/v3/maintenance/transfer-leadership", {});
      await ask("/v3/maintenance/defragment", {});
      for (const version of ["3.6", "3.6.0", "3.5", "3.7", "x", ""]) {
        await ask("/v3/maintenance/downgrade", { action: "VALIDATE", version });
      }
      await ask("/v3/maintenance/downgrade", { action: "CANCEL" });
      await ask("/v3/maintenance/downgrade", { action: "ENABLE", version: "3.5" });
      await ask("/v3/maintenance/downgrade", { action: "ENABLE", version: "3.6" });
      await untilCluster(server, "3.6.0");
      seen.push(await get(server, "/version"));
      await ask("/v3/maintenance/status", {});
      await ask("/v3/maintenance/downgrade", { action: "ENABLE", version: "3.5" });
      await ask("/v3/maintenance/downgrade", { action: "VALIDATE", version: "3.6" });
      seen.push(withoutTerm(await raw(server, "/v3/maintenance/hash", {})));
      await server.restart("SIGTERM");
      await ask("/v3/maintenance/status", {});
      await ask("/v3/maintenance/downgrade", { action: "CANCEL" });
      await untilCluster(server, "3.7.0");
      await ask("/v3/maintenance/status", {});
      seen.push(withoutTerm(await raw(server, "/v3/maintenance/hash", {})));
      seen.push(await get(server, "/version"));
      return seen;
    },
  },

  "hashes": {
    flags: [],
    async tell(server) {
      const hashKv = (revision: number) => raw(server, "/v3/maintenance/hashkv", { revision }).then(withoutTerm);
      for (let i = 0; i < 30; i++) {
        await post(server, "/v3/kv/put", { key: base64(`k${i % 7}`), value: base64(`${i}`) });
      }
      await post(server, "/v3/kv/deleterange", { key: base64("k3") });
      await post(server, "/v3/kv/compaction", { revision: 20, physical: true });
      const seen = [await hashKv(0), await hashKv(20), await hashKv(25), await hashKv(19)];
      await server.restart("SIGKILL");
      seen.push(await hashKv(0), await hashKv(20), await hashKv(25), await hashKv(19));
      await post(server, "/v3/kv/compaction", { revision: 28, physical: true });
      await post(server, "/v3/kv/put", { key: base64("k3") });
      seen.push(await hashKv(0), await hashKv(28), await hashKv(20));
      await server.restart("SIGTERM");
      seen.push(await hashKv(0), await hashKv(28), await hashKv(20));
      return seen;
    },
  },
};

/** Puts until the server refuses, and returns that response. */
async function fill(server: Server): Promise<string> {
  const value = base64("v".repeat(100_000));
  let answer = "";
  for (let i = 0; i < 100 && !answer.includes("exceeded"); i++) {
    answer = await post(server, "/v3/kv/put", { key: base64(`big/${i}`), value });
  }
  return answer;
}

async function raw(server: Server, path: string, request: unknown): Promise<string> {
  const answer = await fetch(server.url + path, { method: "POST", body: JSON.stringify(request) });
  return await answer.text();
}

/** Returns the response without the fields that may differ, and without the spaces that Go varies in its messages. */
async function post(server: Server, path: string, request: unknown): Promise<string> {
  const answer = JSON.parse(await raw(server, path, request));
  return JSON.stringify(answer, (key, value) => NOT_COMPARED.has(key) ? undefined : value).replace(/ {2,}/g, " ");
}

function withoutTerm(text: string): string {
  return JSON.stringify(JSON.parse(text), (key, value) => key === "raft_term" ? undefined : value);
}

async function get(server: Server, path: string): Promise<string> {
  const answer = await fetch(server.url + path);
  const text = await answer.text();
  return path === "/metrics" ? text : `${path} ${answer.status} ${text}`;
}

async function revisionOf(server: Server): Promise<number> {
  return Number(JSON.parse(await raw(server, "/v3/kv/range", ALL)).header.revision);
}

function metric(text: string, name: string): string {
  const line = text.split("\n").find((candidate) => candidate.startsWith(`${name} `));
  if (line === undefined) throw new Error(`there is no metric ${name}`);
  return `${name} ${Number(line.slice(name.length))}`;
}

/** Level, message and fields of the log lines whose message has these words, without times and places. */
function logLines(server: Server, words: string): string[] {
  return server.log().split("\n").filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Record<string, unknown>).filter(({ msg }) => String(msg).includes(words))
    .map(({ ts: _ts, caller: _caller, took: _took, ...rest }) => JSON.stringify(rest));
}

const CLUSTER_TIMEOUT_MS = 20_000;

async function untilCluster(server: Server, version: string): Promise<void> {
  const wanted = `"etcdcluster":"${version}","storage":"${version}"`;
  const isSettled = async () => (await get(server, "/version")).includes(wanted);
  // If it never settles, the comparison of the responses shows how.
  await until(isSettled, wanted, { timeoutMs: CLUSTER_TIMEOUT_MS, pollMs: 200 }).catch(() => {});
}

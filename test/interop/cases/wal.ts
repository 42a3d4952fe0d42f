import { execute, executeOrThrow } from "../../processes/execute.ts";
import type { Server } from "../process.ts";
import { programPath } from "../tools.ts";
import { type Case, expectEqual } from "../context.ts";

/** These commands are sent to both servers. They leave every kind of write request in the WAL. */
const COMMANDS = [
  ["put", "a", "1"],
  ["put", "b", "2"],
  ["put", "--prev-kv", "a", "3"],
  ["del", "a"],
  ["lease", "grant", "600"],
  ["compaction", "3"],
  ["put", "c", "x".repeat(10_000)],
  ["del", "--prefix", "c"],
];

export const wal: Case = {
  name: "wal",
  isGate: true,
  about: "the log read by etcd's own WAL package and by etcd-dump-logs, entry for entry as etcd's",
  async run(context) {
    const servers = await context.startBoth();
    const logs: string[] = [];
    for (const server of servers) {
      for (const command of COMMANDS) {
        await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, ...command]);
      }
      await server.restart("SIGKILL");
      await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "after", "restart"]);
      await server.stop("SIGKILL");
      logs.push(comparable((await executeOrThrow(programPath("waldump"), [server.dataDirectory])).stdout));
    }
    expectEqual("the logs' entries differ", logs[0]!, logs[1]!);
    return `${logs[1]!.split("\n").length} entries; ${await dumpLogs(servers)}`;
  },
};

/**
 * Keeps only the entries that clients have caused. The timing of etcd's own entries (its version and name, published at
 * every start) varies, and lease IDs are random.
 */
function comparable(dump: string): string {
  return dump.split("\n")
    .filter((line) => !/ EntryNormal (empty|.*(cluster_version_set|cluster_member_attr_set|ID:0 ))/.test(line))
    .filter((line) => !line.startsWith("metadata"))
    .map((line) => line.replace(/lease_grant:\s*\{.*?\}/, "lease_grant").replace(/header:\s*\{\}\s*/, ""))
    .join("\n");
}

/**
 * etcd-dump-logs 3.7.1 crashes on entries that etcd 3.7.1 itself writes, because they omit their type. So the check is
 * only that it reads as much of Keelson's WAL as of etcd's.
 */
async function dumpLogs(servers: readonly Server[]): Promise<string> {
  const [etcd, subject] = await Promise.all(servers.map(async (server) => {
    const { code } = await execute(programPath("etcd-dump-logs"), ["--start-index", "1", server.dataDirectory]);
    return code === 0;
  }));
  if (etcd && !subject) throw new Error("etcd-dump-logs reads etcd's log but not the subject's");
  return subject ? "etcd-dump-logs reads it" : "etcd-dump-logs reads neither this log nor etcd's own";
}

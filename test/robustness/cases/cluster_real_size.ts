/**
 * A cluster of ordinary Kubernetes size under steady writes. A follower whose entries the leader's WAL has lost, and an empty
 * member that replaces it, both need the leader's snapshot, whose transfer and installation outlast every request timeout.
 */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { bytes, Client, prefixEnd } from "../../processes/client.ts";
import { type Case, check } from "../context.ts";
import { CLUSTER_SIZE, leaderNumberOf, placeThree, probe } from "../cluster/cluster.ts";
import {
  compareHashes,
  load,
  PREFIX,
  retry,
  seconds,
  SteadyWriter,
  STEP_MS_MAX,
  timed,
} from "../cluster/steady_load.ts";
import type { Server } from "../server.ts";
import { Cluster as ClusterService } from "../../../src/gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";

const KEY_COUNT = 150_000;
const DOWN_MS = 25_000;
/** Recovery takes 30 to 90 s, depending on the disk. So its time is only reported, and snapshots are counted instead. */
const AWAITED_MS_MAX = 300_000;
/** One is needed, and a change of leader costs another. A member that gets more is not catching up. */
const SNAPSHOTS_MAX = 2;
const LOG_LINES_MAX = 200;

/**
 * These flags restore the defaults instead of the short log of other cluster cases, and set a quota with space for the
 * history.
 */
const FLAGS = ["--snapshot-count=10000", "--snapshot-catchup-entries=5000", `--quota-backend-bytes=${8 * 2 ** 30}`];

export const clusterRealSize: Case = {
  name: "cluster_real_size",
  about: "three members with 1.5 GB under 400 writes a second: a follower that was down and an empty member both serve",
  release: "takes two to three minutes",
  isTimed: true,
  async run(context) {
    const cluster = placeThree(context, { flags: FLAGS });
    const directories = cluster.members.map(({ dataDirectory }) => dataDirectory);
    // The data directories are removed even after a failure, because the logs are enough to explain one.
    context.onEnd(() => directories.forEach((path) => rmSync(path, { recursive: true, force: true })));
    await cluster.start();
    const loadMs = await timed(async () => await load(cluster.members[await leaderNumberOf(cluster)]!, KEY_COUNT));

    const leaderNumber = await leaderNumberOf(cluster);
    const victimNumber = (leaderNumber + 1) % CLUSTER_SIZE;
    const [leader, victim] = [cluster.members[leaderNumber]!, cluster.members[victimNumber]!];
    const writer = new SteadyWriter(await Client.open(leader.port), KEY_COUNT);
    context.onEnd(() => void writer.stop());
    await victim.stop("SIGKILL");
    await delay(DOWN_MS);
    removeOldSegments(leader);
    const restarted = await comeBack("the restarted follower", victim, leader, writer);

    await victim.stop("SIGKILL");
    victim.wipe();
    await replaceMember(leader, victim.peerUrl);
    const joined = await comeBack("the new member", victim, leader, writer, ["--initial-cluster-state", "existing"]);

    const written = writer.stop();
    await compareHashes(cluster.members);
    const summary = `loaded in ${seconds(loadMs)}; ${restarted.summary}; ${joined.summary}; ${written}`;
    for (const { lineCount } of [restarted, joined]) {
      check(lineCount < LOG_LINES_MAX, `a member logged ${LOG_LINES_MAX} lines or more: ${summary}`);
    }
    return summary;
  },
};

/**
 * More than a segment was written while the follower was down, so these segments hold the entries that it needs next.
 */
function removeOldSegments(leader: Server): void {
  const directory = join(leader.dataDirectory, "member", "wal");
  const segments = readdirSync(directory).filter((name) => name.endsWith(".wal")).sort();
  for (const name of segments.slice(0, -1)) rmSync(join(directory, name), { force: true });
}

interface Return {
  /** The number of lines that the member or the leader has logged meanwhile, whichever is larger. */
  readonly lineCount: number;
  readonly summary: string;
}

/** Starts a member, waits for its first linearizable read, and checks that read. */
async function comeBack(
  who: string,
  member: Server,
  leader: Server,
  writer: SteadyWriter,
  flags: string[] = [],
): Promise<Return> {
  const leaderLineCount = leader.logLines().length;
  const acknowledgedCount = writer.acknowledgedCount;
  member.spawn(...flags);
  const tookMs = await timed(async () => {
    const read = await retry(
      `a linearizable read on ${who}`,
      AWAITED_MS_MAX,
      async () => {
        if (!member.isRunning || snapshotsOf(member) > SNAPSHOTS_MAX) return undefined;
        const expected = writer.revision;
        const range = { key: bytes(PREFIX), rangeEnd: prefixEnd(PREFIX), countOnly: true };
        const { count, header } = await probe(member, (client) => client.call(KV.method.range, range));
        return { expected, count, revision: header!.revision };
      },
    );
    check(member.isRunning, `${who} exited: ${member.lastLogLine()}`);
    check(read !== undefined, `${who} received ${snapshotsOf(member)} snapshots and still does not serve`);
    const { expected, count, revision } = read;
    check(count === BigInt(KEY_COUNT), `${who} has ${count} of ${KEY_COUNT} keys`);
    check(revision >= expected, `${who} read at revision ${revision} after ${expected} was acknowledged`);
  });
  const lines = member.logLines();
  const leaderLines = leader.logLines().length - leaderLineCount;
  const snapshotCount = snapshotsOf(member);
  const rate = (writer.acknowledgedCount - acknowledgedCount) / (tookMs / 1000);
  check(snapshotCount > 0, `${who} needed no snapshot: the writes did not outrun the leader's log`);
  const summary = `${who} served after ${seconds(tookMs)} (snapshots: ${snapshotCount}, log lines: ${lines.length}, ` +
    `the leader's: ${leaderLines}, writes a second: ${rate.toFixed(0)})`;
  return { lineCount: Math.max(lines.length, leaderLines), summary };
}

function snapshotsOf(member: Server): number {
  return member.logLines().filter((line) => line.includes('"applied snapshot"')).length;
}

/** Removes the member with this peer URL and adds a new one in its place. Each step can be repeated after a timeout. */
async function replaceMember(leader: Server, peerUrl: string): Promise<void> {
  const { memberList, memberRemove, memberAdd } = ClusterService.method;
  const client = await Client.open(leader.port);
  const find = async () =>
    (await client.call(memberList, { linearizable: true })).members.find(({ peerURLs }) => peerURLs.includes(peerUrl));
  await retry("removing the member", STEP_MS_MAX, async () => {
    const member = await find();
    if (member !== undefined) await client.call(memberRemove, { ID: member.ID });
  });
  await retry("adding a member", STEP_MS_MAX, async () => {
    if (await find() === undefined) await client.call(memberAdd, { peerURLs: [peerUrl] });
  });
  client.close();
}

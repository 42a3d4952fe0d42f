/**
 * The cases `failover*` use the clients of the benchmark's failover rows (`test/interop/failover`), which never retry.
 * In `failover`, they make every kind of write over every protocol and through the gRPC proxy, with TLS and tokens,
 * while the leader and unrelated users change. No call at a surviving member may fail, and pipelined puts must keep
 * their order. `failover_twice` disturbs two leaders in a row, and `unrelated_roles` adds roles without a pause.
 */
import { delay } from "../../harness/until.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { type CallRecord, expectNoFailure, longestMs } from "../failover/load.ts";
import { expectNoRepeatedEntry, moveOn, successorOf, whileFrozen } from "../failover/operator.ts";
import { Site } from "../failover/site.ts";

/** At least this many calls end before an event, and after it. */
const MARGIN_COUNT = 250;

/** Members that it stops stay down until the load has ended, unless it restarts them. Resolves to all that it has stopped. */
type Event = (cluster: Cluster, leader: Member) => Promise<Member[]>;

const SINGLE_EVENTS: Record<string, Event> = {
  async killed(cluster, leader) {
    await leader.stop("SIGKILL");
    await successorOf(cluster, leader);
    return [leader];
  },
  async frozen(cluster, leader) {
    await whileFrozen(leader, () => successorOf(cluster, leader));
    return [];
  },
  async stopped(cluster, leader) {
    await leader.stop("SIGTERM");
    await successorOf(cluster, leader);
    return [leader];
  },
  async moved(cluster, leader) {
    await moveOn(cluster, leader);
    return [];
  },
};

/** The second leader is disturbed as soon as a quorum can do without it, so it may still have the writes of the first. */
const DOUBLE_EVENTS: Record<string, Event> = {
  async "killed twice"(cluster, leader) {
    await leader.stop("SIGKILL");
    await cluster.restart(leader);
    return [leader, ...await SINGLE_EVENTS.killed(cluster, await cluster.leader())];
  },
  async "stopped twice"(cluster, leader) {
    await leader.stop("SIGTERM");
    await cluster.restart(leader);
    return [leader, ...await SINGLE_EVENTS.stopped(cluster, await cluster.leader())];
  },
  "frozen twice": async (cluster, leader) =>
    SINGLE_EVENTS.frozen(cluster, await whileFrozen(leader, () => successorOf(cluster, leader))),
  "frozen, then killed": async (cluster, leader) =>
    SINGLE_EVENTS.killed(cluster, await whileFrozen(leader, () => successorOf(cluster, leader))),
  "moved twice": async (cluster, leader) => SINGLE_EVENTS.moved(cluster, await moveOn(cluster, leader)),
  "moved, then killed": async (cluster, leader) => SINGLE_EVENTS.killed(cluster, await moveOn(cluster, leader)),
  async "frozen for 4 s"(_, leader) {
    await whileFrozen(leader, () => delay(4000));
    return [];
  },
};

export const failover: Case = {
  name: "failover",
  about: "no call of any kind or protocol fails at a surviving member while the leader and unrelated users change",
  isTimed: true,
  run: (context) => disturb(context, SINGLE_EVENTS),
};

export const failoverTwice: Case = {
  name: "failover_twice",
  about: "the same while two leaders in a row fail, and through a long freeze",
  isTimed: true,
  run: (context) => disturb(context, DOUBLE_EVENTS),
};

async function disturb(context: Context, events: Record<string, Event>): Promise<string> {
  const site = await Site.start(context);
  const { cluster } = site;
  const judged: CallRecord[] = [];
  const summaries: string[] = [];
  for (const [name, event] of Object.entries(events)) {
    for (const member of cluster.members) if (!member.isRunning) await cluster.restart(member);
    const load = await site.startLoad();
    const stopped = await load.during(async () => {
      // The count varies, so that an event can meet each step of the longer scripts.
      await load.advance(MARGIN_COUNT * (1 + 2 * Math.random()));
      const stopped = await event(cluster, await cluster.leader());
      await load.advance(MARGIN_COUNT);
      return stopped;
    });
    const calls = load.calls.filter(({ member }) => !stopped.some(({ name }) => name === member));
    await load.verify(site.reader(await cluster.leader()), context.directory);
    expectNoFailure(`leader ${name}`, calls);
    summaries.push(`${name} ${longestMs(calls)} ms`);
    judged.push(...calls);
  }
  await expectNoRepeatedEntry(await cluster.leader());
  const kindCount = new Set(judged.map(({ kind }) => kind)).size;
  return `${judged.length} calls of ${kindCount} kinds; the longest: ${summaries.join(", ")}`;
}

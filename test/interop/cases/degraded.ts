/**
 * A member runs on with a stalled disk or a bad link, while clients that never retry make every kind of call. These cases
 * need root. They use the clients of the case `failover`, and add watches and keep-alives. A disk thaws only after the
 * last call has ended, so a call that waits for it fails.
 *
 * degraded_limits.ts has stalls that outlast the memory or end in a power loss, degraded_clients.ts has real client
 * libraries, and the case `kubernetes_stall` has an API server.
 */
import assert from "node:assert/strict";
import { expectFailure } from "../../harness/known_faults.ts";
import { delay, until } from "../../harness/until.ts";
import { TooSlow } from "../../runner/starvation.ts";
import { Cluster, PATIENT } from "../cluster/cluster.ts";
import { MACHINES, Machines } from "../cluster/machines.ts";
import type { Member } from "../cluster/member.ts";
import { type Case, type Context, expectMatch } from "../context.ts";
import { grpc } from "../failover/callers.ts";
import { type CallRecord, expectNoFailure, Load, longestMs } from "../failover/load.ts";
import { expectNoRepeatedEntry, ROOT } from "../failover/operator.ts";
import { deletion, lease, transaction } from "../failover/scripts.ts";
import { Site } from "../failover/site.ts";
import { LONG_LOG, PIPELINE } from "./failover_mixed.ts";

/** This many calls end before a fault, and after a fault of a link. */
const MARGIN_COUNT = 250;
/** Longer than a member may be unable to serve before it sends its clients away, and than a leader's window of messages lasts. */
const STALL_MS = 5000;
/** This is far more than a leadership transfer or a new connection takes. The benchmark has the exact goals. */
const CALL_MS_MAX = 3000;
const RESET_COUNT = 3;
const RESETS_MS = 400;
const BETWEEN_RESETS_MS = 700;
const LOSS_MS = 4000;
/** A member notices a silent connection after 5 s. A call that begins later than this after the reset must succeed. */
const ONE_ENDED_MS_MAX = 5000 + CALL_MS_MAX;
/** The resets outlast the timeout of a request. */
const ONE_ENDED_RESET_COUNT = 12;
const MIXED_PAUSE_MS = 15;

export const degradedDisk: Case = {
  name: "degraded_disk",
  about:
    "the disk of a follower stalls, then the leader's: no call of any kind or protocol fails or waits, and health says so",
  needs: MACHINES,
  isTimed: true,
  async run(context) {
    const trial = await Trial.start(context, 3);
    const summaries: string[] = [];
    summaries.push(await trial.stall("a follower", (await trial.roles()).slice(1, 2)));
    summaries.push(await trial.stall("the leader", (await trial.roles()).slice(0, 1)));
    return await trial.end(summaries);
  },
};

export const degradedTwoDisks: Case = {
  name: "degraded_two_disks",
  about: "the same with two disks of five",
  needs: MACHINES,
  isTimed: true,
  async run(context) {
    const trial = await Trial.start(context, 5);
    const summaries: string[] = [];
    summaries.push(await trial.stall("two followers", (await trial.roles()).slice(1, 3)));
    summaries.push(await trial.stall("the leader and a follower", (await trial.roles()).slice(0, 2)));
    return await trial.end(summaries);
  },
};

export const degradedLeader: Case = {
  name: "degraded_leader",
  about: "a leader with a stalled disk also loses the link to one follower: no call fails at the other follower",
  needs: MACHINES,
  isTimed: true,
  async run(context) {
    const trial = await Trial.start(context, 3);
    const { machines } = trial;
    const summaries: string[] = [];
    for (const order of ["the disk first", "the link first"]) {
      const [leader, lost, other] = await trial.roles();
      const load = await trial.startLoad(other);
      const stall = (during: () => Promise<void>) => machines.diskOf(leader).frozen(during);
      const cut = (during: () => Promise<void>) => machines.cutOff(leader, [lost], "drop", during);
      // The calls must succeed while both faults last.
      const serve = () => load.during(() => delay(STALL_MS));
      await (order === "the disk first" ? stall(() => cut(serve)) : cut(() => stall(serve)));
      summaries.push(await trial.judge(order, load, ({ member }) => member === other.name, Infinity));
    }
    return await trial.end(summaries);
  },
};

export const degradedLink: Case = {
  name: "degraded_link",
  about:
    "a follower's links are reset, also during a stall, and lost for 4 s: no call fails, and no write is applied twice",
  needs: MACHINES,
  isTimed: true,
  async run(context) {
    const trial = await Trial.start(context, 3);
    const summaries: string[] = [];
    for (const [name, fault] of Object.entries(LINK_FAULTS)) {
      const [, follower] = await trial.roles();
      const load = await trial.startLoad(follower);
      await load.during(async () => {
        await fault(trial.machines, follower, trial.cluster.members);
        await load.advance(MARGIN_COUNT);
      });
      // A member that stays without a leader sends away the clients of the HTTP protocols, so that a load balancer moves them.
      const isJudged = ({ member, kind }: CallRecord) => member !== follower.name || kind.startsWith("gRPC ");
      summaries.push(await (name === "loss" ? trial.judge(name, load, isJudged, Infinity) : trial.judge(name, load)));
    }
    return await trial.end(summaries);
  },
};

export const degradedOneEnd: Case = {
  name: "degraded_link_one_end",
  about: "a reset reaches only one end of a follower's links: calls time out, but only there and only for seconds",
  needs: MACHINES,
  isTimed: true,
  async run(context) {
    const trial = await Trial.start(context, 3);
    const { machines, cluster } = trial;
    const reset = async (): Promise<void> => {
      const [, follower] = await trial.roles();
      const load = await trial.startLoad(follower);
      let resetMs = 0;
      await load.during(async () => {
        await machines.cutOff(follower, cluster.members, "hide_resets", async () => {
          for (let i = 0; i < ONE_ENDED_RESET_COUNT; i++) {
            await delay(BETWEEN_RESETS_MS);
            await machines.cutOff(follower, cluster.members, "reset_acceptors", () => delay(RESETS_MS));
          }
          resetMs = Date.now();
          await delay(ONE_ENDED_MS_MAX);
        });
        await load.advance(MARGIN_COUNT);
      });
      // This is the ceiling of the expected failure.
      const isExposed = ({ member, startMs }: CallRecord) =>
        member === follower.name && startMs < resetMs + ONE_ENDED_MS_MAX;
      await trial.judge("beyond the known limit", load, (call) => !isExposed(call));
      // As in `degraded_link`, a member without a leader may send away the clients of the HTTP protocols.
      expectNoFailure(
        "a one-ended reset",
        load.calls.filter((call) => isExposed(call) && call.kind.startsWith("gRPC ")),
      );
    };
    const symptom =
      /^a one-ended reset:(\n.*timed out.*|\n.*no leader \(gRPC (Lock|Campaign)(, gRPC (Lock|Campaign))?\))+$/;
    // About every second attempt meets the race, so all of these miss it in one run of 2,000.
    const line = await expectFailure("A write times out although its member is healthy", symptom, reset, {
      attemptsMax: 12,
    });
    await trial.end([]);
    return line;
  },
};

export const degradedBesideEtcd: Case = {
  name: "degraded_etcd",
  about: "the same faults beside etcd, as the leader and as the follower: no write is lost or applied twice",
  needs: MACHINES,
  isTimed: true,
  run: beside,
};

type Fault = (machines: Machines, follower: Member, members: readonly Member[]) => Promise<void>;

const LINK_FAULTS: Record<string, Fault> = {
  async resets(machines, follower, members) {
    for (let i = 0; i < RESET_COUNT; i++) {
      await delay(BETWEEN_RESETS_MS);
      await machines.cutOff(follower, members, "reset", () => delay(RESETS_MS));
    }
  },
  loss: (machines, follower, members) => machines.cutOff(follower, members, "drop", () => delay(LOSS_MS)),
  "stall and resets": (machines, follower, members) =>
    machines.diskOf(follower).frozen(() =>
      LINK_FAULTS.resets(machines, follower, members).then(() => delay(CALL_MS_MAX))
    ),
};

/** A `Site` whose members have machines of their own. */
class Trial {
  readonly machines: Machines;
  readonly cluster: Cluster;
  readonly #site: Site;
  /** The Unix time at which the last load had warmed up. */
  #faultMs = 0;
  /** It is thrown last, so that a busy machine hides no other failure. */
  #slowness: TooSlow | undefined;

  static async start(context: Context, memberCount: number): Promise<Trial> {
    const machines = await Machines.create(context, memberCount);
    return new Trial(machines, await Site.start(context, machines.plans));
  }

  private constructor(machines: Machines, site: Site) {
    this.machines = machines;
    this.cluster = site.cluster;
    this.#site = site;
  }

  /** The leader and then its followers, once all have caught up. */
  async roles(): Promise<Member[]> {
    for (const member of this.cluster.members) await this.cluster.caughtUp(member);
    const leader = await this.cluster.leader();
    return [leader, ...this.cluster.members.filter((member) => member !== leader)];
  }

  async startLoad(focus: Member): Promise<Load> {
    const load = await this.#site.startLoad(focus);
    await load.advance(MARGIN_COUNT);
    await load.settle();
    this.#faultMs = Date.now();
    return load;
  }

  /** The disks thaw only after the last call has ended, so a call that waits for one fails on a machine of any speed. */
  async stall(name: string, stalled: readonly Member[]): Promise<string> {
    const load = await this.startLoad(stalled[0]);
    const stallFrom = (i: number): Promise<void> =>
      i < stalled.length ? this.machines.diskOf(stalled[i]).frozen(() => stallFrom(i + 1)) : load.during(async () => {
        await Promise.all([delay(STALL_MS), ...stalled.map((member) => this.#expectReport(member))]);
      });
    await stallFrom(0);
    return await this.judge(name, load);
  }

  async judge(name: string, load: Load, isJudged = (_: CallRecord) => true, msMax = CALL_MS_MAX): Promise<string> {
    await load.verify(this.#site.reader((await this.roles())[0]), this.cluster.directory);
    const calls = load.calls.filter((call) => isJudged(call) && call.endMs > this.#faultMs);
    expectNoFailure(name, calls);
    const ms = longestMs(calls);
    const { kind, member, startMs } = calls.find((call) => call.endMs - call.startMs === ms)!;
    const summary = `${name} ${ms} ms (${kind} at ${member})`;
    if (ms > msMax) this.#slowness ??= new TooSlow(`a call was too slow: ${summary}`, Date.now() - startMs);
    return summary;
  }

  async end(summaries: readonly string[]): Promise<string> {
    const leader = await this.cluster.leader();
    await expectNoRepeatedEntry(leader, this.machines.diskOf(leader).wrapper);
    if (this.#slowness !== undefined) throw this.#slowness;
    return `the longest calls: ${summaries.join(", ")}`;
  }

  async #expectReport(member: Member): Promise<void> {
    const isStalled = async () => (await member.metrics())["keelson_disk_stalled_seconds"] > 0;
    await until(isStalled, `the metrics of ${member} show the stall`, { pollMs: 200 });
    const readiness = await fetch(`${member.url}/readyz`);
    assert.equal(readiness.status, 503);
    expectMatch("/readyz", await readiness.text(), /a WAL write has been stalled/);
    const flags = ["--endpoints", member.endpoint, "--user", `${ROOT.name}:${ROOT.password}`, ...PATIENT];
    const { stdout, stderr } = await this.cluster.attempt("status", ...flags);
    expectMatch("status", stdout + stderr, new RegExp(`${member.name}\\b.*WAL write that has been stalled`));
  }
}

/** Calls may fail here, because a write cannot be repeated unless both the follower and its leader are the server under test. */
async function beside(context: Context): Promise<string> {
  const machines = await Machines.create(context, 3);
  const plans = machines.plans.map((plan, i) => i === 0 ? { ...plan, kind: "etcd" as const } : plan);
  const cluster = await Cluster.start(context, plans, { flags: LONG_LOG });
  const { members } = cluster;
  const [other, first, second] = members;
  const load = new Load();
  for (const { name, url } of members) {
    load.pipeline(name, grpc({ url }), PIPELINE);
    for (const script of [transaction, deletion, lease]) load.repeat(name, grpc({ url }), script, MIXED_PAUSE_MS);
  }
  await load.during(async () => {
    // The follower has first had a leader that checks its repeated writes, and must not expect that of the next one.
    for (const [leader, follower] of [[second, first], [other, first], [second, other]]) {
      for (const fault of Object.values(LINK_FAULTS)) {
        await cluster.moveLeader(leader);
        await fault(machines, follower, members);
        await cluster.caughtUp(follower);
      }
    }
  });
  await load.verify(grpc({ url: second.url }), context.directory);
  await cluster.compare();
  await expectNoRepeatedEntry(second, machines.diskOf(second).wrapper);
  return `${load.calls.length} calls, ${load.calls.filter(({ error }) => error !== undefined).length} failed`;
}

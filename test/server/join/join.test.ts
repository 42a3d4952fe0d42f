import { expect, test } from "bun:test";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { EtcdError, type StatusName } from "../../../src/client/mod.ts";
import type { RunningCluster } from "../../../src/server/join/cluster.ts";
import { joinCluster, type JoinParts } from "../../../src/server/join/join.ts";
import { Promotion } from "../../../src/server/join/promotion.ts";
import { leaderEndpoints } from "../../../src/server/join/cluster.ts";
import { readJoin } from "../../../src/config/join_settings.ts";
import { parseArguments, Settings as FlagSettings } from "../../../src/config/flags/mod.ts";
import type { ClusterOrigin } from "../../../src/member/mod.ts";
import { type ClusterMember, parseUrls } from "../../../src/cluster/membership/mod.ts";
import { askThese, type RunningMember } from "../../harness/answers.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const A = "http://10.0.0.1:2380";
const D = "http://10.0.0.4:2380";

function member(id: bigint, name: string, peerUrl: string, isLearner = false): ClusterMember {
  return { id, name, peerUrls: [peerUrl], clientUrls: name === "" ? [] : ["http://x:2379"], isLearner };
}

function etcdError(text: string, status: StatusName = "UNAVAILABLE"): EtcdError {
  return new EtcdError(status, text);
}

/** A cluster that gives ids from 100 on. */
class FakeCluster implements RunningCluster {
  endpoints = ["http://10.0.0.1:2379"];
  /** Refusals of the next calls that change something. */
  readonly refusals: EtcdError[] = [];
  /** The response to the next change is lost. */
  losesAnswer = false;
  list: ClusterMember[];

  constructor(...list: ClusterMember[]) {
    this.list = list;
  }

  members() {
    return Promise.resolve({ clusterId: 5n, members: [...this.list] });
  }

  addLearner([url]: readonly string[]): Promise<void> {
    return this.#change(() => this.list.push(member(100n + BigInt(this.list.length), "", url, true)));
  }

  promote(id: bigint): Promise<void> {
    return this.#change(() => {
      this.list = this.list.map((one) => one.id === id ? { ...one, isLearner: false } : one);
    });
  }

  explain({ message }: EtcdError): Promise<string> {
    return Promise.resolve(message);
  }

  close(): void {}

  async #change(make: () => void): Promise<void> {
    const refusal = this.refusals.shift();
    if (refusal !== undefined) throw refusal;
    make();
    if (this.losesAnswer) throw etcdError("the connection was lost");
  }
}

interface Settings {
  readonly name?: string;
  readonly url?: string;
  /** The members that respond at peer URLs. Default: a member at A. */
  readonly peers?: Record<string, RunningMember>;
}

function partsOf(cluster: FakeCluster, { name = "d", url = D, peers }: Settings = {}) {
  const peerUrls = parseUrls([url]);
  return {
    clock: new SimulatedClock(),
    log: new RecordingLog(),
    ask: askThese(peers ?? { [A]: { clusterId: 5n, members: cluster.list } }),
    requestTimeoutMs: 1000,
    cluster,
    name,
    peerUrls,
    listenPeerUrls: peerUrls,
    learnersMax: 1,
    ownHost: () => Promise.resolve("10.0.0.4"),
  } satisfies JoinParts;
}

test("a member adds itself as a learner and joins under the id that it was given", async () => {
  const cluster = new FakeCluster(member(1n, "a", A));
  const origin = await joinCluster(partsOf(cluster));
  expect(origin).toEqual({ existing: { clusterId: 5n, memberId: 101n, members: cluster.list } });
  expect(cluster.list[1]).toEqual(member(101n, "", D, true));
});

test("a start that was interrupted, or whose answer was lost, goes on as the same member", async () => {
  const cluster = new FakeCluster(member(1n, "a", A));
  cluster.losesAnswer = true;
  const parts = partsOf(cluster);
  let origin: ClusterOrigin | undefined;
  joinCluster(parts).then((found) => origin = found);
  while (origin === undefined) await parts.clock.advance(100);
  expect(await joinCluster(partsOf(cluster))).toEqual(origin);
  expect(cluster.list).toHaveLength(2);
});

test("another learner is waited for, however long it takes, and a cluster that has only just begun", async () => {
  const other = member(2n, "c", "http://10.0.0.3:2380", true);
  const cluster = new FakeCluster(member(1n, "a", A), other);
  const parts = partsOf(cluster);
  let origin: ClusterOrigin | undefined;
  joinCluster(parts).then((found) => origin = found);
  await parts.clock.advance(3_600_000);
  expect(cluster.list).toHaveLength(2);
  expect(parts.log.with("waiting").map(({ fields }) => fields["reason"])).toEqual([
    "member c (2) is still a learner: promote it, or remove it",
  ]);
  await cluster.promote(2n);
  cluster.refusals.push(etcdError("etcdserver: unhealthy cluster"));
  while (origin === undefined) await parts.clock.advance(100);
  expect(cluster.list).toHaveLength(3);
});

test("what cannot work is refused before the cluster has a new member, with what to do", async () => {
  const local = "http://localhost:2380";
  const a = member(1n, "a", A);
  const cases: [ClusterMember, Settings, string | RegExp][] = [
    [a, { name: "a" }, 'the cluster has a member "a": give this one another name with --name'],
    [
      a,
      { url: local },
      "the other members cannot reach this one at http://localhost:2380, a loopback address: start it with " +
      "--initial-advertise-peer-urls=http://10.0.0.4:2380 --listen-peer-urls=http://10.0.0.4:2380",
    ],
    [a, { url: A }, /member a of the cluster has the peer URL .*give this one a different address/],
    [a, { url: A, name: "a" }, /has run before .* has no WAL: .*"keelson member remove 1" and start this member again/],
    [a, { peers: {} }, /^no member responds at its peer URL \(http:\/\/10\.0\.0\.1:2380\)/],
    [member(1n, "a", local), { peers: {} }, /"keelson member update 1 --peer-urls=http:\/\/ADDRESS:2380"/],
    [a, { peers: { [A]: { clusterId: 5n, members: [a], clusterVersion: "3.9.0" } } }, /^this version is incompatible/],
  ];
  for (const [first, settings, message] of cases) {
    const cluster = new FakeCluster(first);
    await expect(joinCluster(partsOf(cluster, settings))).rejects.toThrow(message);
    expect(cluster.list).toEqual([first]);
  }
});

test("a cluster that refuses for good is not asked again, and one that cannot be reached only for a while", async () => {
  const cluster = new FakeCluster(member(1n, "a", A));
  cluster.refusals.push(etcdError("etcdserver: permission denied", "PERMISSION_DENIED"));
  await expect(joinCluster(partsOf(cluster))).rejects
    .toThrow("cannot join the cluster at http://10.0.0.1:2379: etcdserver: permission denied");
  cluster.members = () => Promise.reject(etcdError("refused"));
  const parts = partsOf(cluster);
  let reason: Error | undefined;
  joinCluster(parts).catch((error) => reason = error);
  await parts.clock.advance(20_000);
  expect(reason).toBeUndefined();
  await parts.clock.advance(20_000);
  expect(reason?.message).toEndWith(": refused");
});

test("a learner asks for its vote until it has one, and says once why it has none", async () => {
  const cluster = new FakeCluster(member(1n, "a", A), member(2n, "d", D, true));
  const notReady = etcdError("etcdserver: can only promote a learner member which is in sync with leader");
  const denied = etcdError("etcdserver: permission denied", "PERMISSION_DENIED");
  cluster.refusals.push(notReady, denied, denied, notReady);
  const clock = new SimulatedClock();
  const log = new RecordingLog();
  const own = {
    id: 2n,
    get isLearner() {
      return cluster.list[1].isLearner;
    },
    members: cluster.list,
    raftStatus: { leader: 1n },
  };
  const asked: (readonly string[] | undefined)[] = [];
  const reach = (endpoints: readonly string[] | undefined) => {
    asked.push(endpoints);
    return cluster;
  };
  const tasks = new TaskGroup(clock);
  new Promotion({ tasks, log, reach, member: own });
  await clock.advance(10_000);
  expect(own.isLearner).toBe(false);
  expect(log.with("still a learner").map(({ fields }) => fields["reason"])).toEqual(["etcdserver: permission denied"]);
  expect(log.with("has a vote")).toHaveLength(1);
  // The calls alternate between the leader and the endpoints that the operator has given.
  expect(asked).toEqual([["http://x:2379"], undefined, ["http://x:2379"]]);
  tasks.stop();
});

test("a password that was given for endpoints with TLS does not go to a URL without, whatever the leader advertises", () => {
  const endpointsFrom = (...flags: string[]) => {
    const settings = new FlagSettings();
    parseArguments(flags, settings);
    return leaderEndpoints(["http://a:2379", "https://a:2378"], readJoin(settings)!);
  };
  expect(endpointsFrom("--join=https://b:2379", "--join-user=root:a")).toEqual(["https://a:2378"]);
  expect(endpointsFrom("--join=b:2379", "--join-cacert=ca.crt", "--join-user=root:a")).toEqual(["https://a:2378"]);
  expect(endpointsFrom("--join=http://b:2379", "--join-user=root:a")).toEqual(["http://a:2379", "https://a:2378"]);
  const settings = new FlagSettings();
  parseArguments(["--join=https://b:2379"], settings);
  expect(leaderEndpoints(["http://a:2379"], readJoin(settings)!)).toBeUndefined();
});

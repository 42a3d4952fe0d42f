import { readFileSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { serverTlsFlags, writeCertificates } from "../cluster/certificates.ts";
import { delay, until } from "../../harness/until.ts";
import { bytes } from "../../processes/client.ts";
import { STALL_TEXT, TooSlow } from "../../runner/starvation.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { type Caller, connect, grpc, grpcWeb, jsonGateway } from "../failover/callers.ts";
import { type CallRecord, describeFailures, Load, longestMs, type Pipeline } from "../failover/load.ts";
import {
  APPLICATION,
  enableAuth,
  expectNoRepeatedEntry,
  logIn,
  moveOn,
  ROOT,
  successorOf,
  whileFrozen,
} from "../failover/operator.ts";
import * as scripts from "../failover/scripts.ts";

/** At least so many calls end before an event, and after it. */
const MARGIN_COUNT = 250;
/** Shorter than an election, so that most clients make a call during one. */
const PAUSE_MS = 150;
/** For the clients of which a member has only one. */
const SHORT_PAUSE_MS = 50;
/** It sends throughout an election, but builds no backlog of seconds on a slow machine. */
const PIPELINE: Pipeline = { pauseMs: SHORT_PAUSE_MS, openCountMax: 100, isOrdered: true };

const { put, linearizableRead, transaction, deletion, lease, lock, election } = scripts;
const SCRIPTS = [put, linearizableRead, transaction, deletion, lease, lock, election];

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
  nightly: "takes more than 20 s",
  isTimed: true,
  run: (context) => disturb(context, DOUBLE_EVENTS),
};

async function disturb(context: Context, events: Record<string, Event>): Promise<string> {
  const site = await Site.start(context), { cluster } = site;
  const judged: CallRecord[] = [], summaries: string[] = [];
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
    await load.verify(site.reader(await cluster.leader()));
    expectNoFailure(`leader ${name}`, calls);
    summaries.push(`${name} ${longestMs(calls)} ms`);
    judged.push(...calls);
  }
  await expectNoRepeatedEntry(await cluster.leader());
  const kindCount = new Set(judged.map(({ kind }) => kind)).size;
  return `${judged.length} calls of ${kindCount} kinds; the longest: ${summaries.join(", ")}`;
}

/** If all failures are timeouts, the runner checks whether the machine starved a process since the first began. */
function expectNoFailure(event: string, calls: readonly CallRecord[]): void {
  const failed = calls.filter(({ error }) => error !== undefined);
  if (failed.length === 0) return;
  const message = [`${event}:`, ...describeFailures(failed)].join("\n");
  if (!failed.every(({ error }) => STALL_TEXT.test(error!))) throw new Error(message);
  throw new TooSlow(message, Date.now() - failed[0].startMs);
}

/** Three members with TLS and authentication. Each has a gRPC proxy of its own, whose calls count as the member's. */
class Site {
  readonly cluster: Cluster;
  readonly #ca: string;
  readonly #proxyUrls: readonly string[];
  readonly #compaction = scripts.compaction();

  private constructor(cluster: Cluster, ca: string, proxyUrls: readonly string[]) {
    this.cluster = cluster;
    this.#ca = ca;
    this.#proxyUrls = proxyUrls;
  }

  static async start(context: Context): Promise<Site> {
    const { directory } = context, file = (name: string) => join(directory, name);
    await writeCertificates(directory);
    const tlsFlags = ["--cert-file", file("server.crt"), "--key-file", file("server.key")];
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"], {
      // At the default cost, the logins of this load would need several cores.
      flags: [...tlsFlags, ...serverTlsFlags(directory, "peer-"), "--http-keys", "--bcrypt-cost", "4"],
      tls: "by flags",
    });
    const proxyUrls = cluster.members.map(({ name, secureUrl }) => {
      const address = `127.0.0.1:${context.takePort()}`;
      context.launch(`${name}-proxy`, [
        ...context.subject,
        ...["grpc-proxy", "start", "--listen-addr", address, ...tlsFlags],
        ...["--endpoints", secureUrl, "--cacert", file("ca.crt")],
      ]);
      return `https://${address}`;
    });
    await enableAuth(cluster.members[0]);
    cluster.token = await logIn(cluster.members[0], ROOT);
    return new Site(cluster, readFileSync(file("ca.crt"), "utf8"), proxyUrls);
  }

  reader({ url }: Member): Caller {
    return grpc({ url, token: this.cluster.token });
  }

  async startLoad(): Promise<Load> {
    const { members } = this.cluster, ca = this.#ca;
    const tokens = await Promise.all(members.map((member) => logIn(member, APPLICATION)));
    for (const url of this.#proxyUrls) {
      const proxy = grpc({ url, ca, token: this.cluster.token });
      await until(() => proxy.call(KV.method.range, { key: bytes("ready") }), `${url} reaches its member`, SETTLING);
      proxy.close!();
    }
    const load = new Load(), leader = await this.cluster.leader(), root = this.cluster.token;
    const followers = members.filter((member) => member !== leader);
    for (const [i, member] of members.entries()) {
      const { name, secureUrl: url } = member, target = { url, ca, token: tokens[i] };
      const callersWith = (token: string | undefined) => [
        ...[grpc, connect, grpcWeb, jsonGateway].map((protocol) => protocol({ url, ca, token })),
        grpc({ url: this.#proxyUrls[i], ca, token }, "proxy"),
      ];
      const callers = callersWith(tokens[i]), asRoot = anyOf(callersWith(root)), side = followers.indexOf(member);
      // The followers share the pairs of a script and a protocol, so that each pair is at a member that survives.
      for (const [n, script] of SCRIPTS.entries()) {
        const own = member === leader ? [anyOf(callers)] : callers.filter((_, at) => (n + at) % 2 === side);
        for (const caller of own) load.repeat(name, caller, script, PAUSE_MS);
      }
      load.repeat(name, { ...jsonGateway(target), protocol: "/kv" }, scripts.httpKeys(target), SHORT_PAUSE_MS);
      load.pipeline(name, grpc(target), PIPELINE);
      load.repeat(name, anyOf(callersWith(undefined)), scripts.login(APPLICATION), PAUSE_MS);
      load.repeat(name, asRoot, scripts.usersAndRoles, PAUSE_MS);
      if (side === 0) load.repeat(name, asRoot, this.#compaction, SHORT_PAUSE_MS);
    }
    return load;
  }
}

/** Makes each call with a random one of the callers. */
function anyOf(callers: readonly Caller[]): Caller {
  return {
    protocol: "any protocol",
    call: (method, request) => callers[Math.floor(Math.random() * callers.length)].call(method, request),
    close: () => callers.forEach((caller) => caller.close?.()),
  };
}

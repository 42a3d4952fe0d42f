/** A cluster whose clients make every kind of call, over every protocol. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { until } from "../../harness/until.ts";
import { bytes } from "../../processes/client.ts";
import { serverTlsFlags, writeCertificates } from "../cluster/certificates.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Member, MemberPlan } from "../cluster/member.ts";
import type { Context } from "../context.ts";
import { type Caller, connect, grpc, grpcWeb, jsonGateway } from "./callers.ts";
import { Load, type Pipeline } from "./load.ts";
import { APPLICATION, enableAuth, logIn, ROOT } from "./operator.ts";
import * as scripts from "./scripts.ts";
import { watch, WATCH_PROTOCOLS } from "./watches.ts";

/** Shorter than an election, so that most clients make a call during one. */
const PAUSE_MS = 150;
/** A member in focus has more than twice as many clients. */
const FOCUSED_PAUSE_MS = 300;
/** For the clients of which a member has only one. */
const SHORT_PAUSE_MS = 50;
/** It sends throughout an election, but builds no backlog of seconds on a slow machine. */
const PIPELINE: Pipeline = { pauseMs: SHORT_PAUSE_MS, openCountMax: 100, isOrdered: true };
/** Its puts are timed, and a busy member reads a connection with many open writes slowly. */
const FOCUSED_PIPELINE: Pipeline = { ...PIPELINE, openCountMax: 8 };

const { put, linearizableRead, transaction, deletion, lease, lock, election } = scripts;
const SCRIPTS = [put, linearizableRead, transaction, deletion, lease, lock, election];

/** Members with TLS and authentication. Each has a gRPC proxy of its own, whose calls count as the member's. */
export class Site {
  readonly cluster: Cluster;
  readonly #ca: string;
  readonly #proxyUrls: readonly string[];
  readonly #compaction = scripts.compaction();

  private constructor(cluster: Cluster, ca: string, proxyUrls: readonly string[]) {
    this.cluster = cluster;
    this.#ca = ca;
    this.#proxyUrls = proxyUrls;
  }

  static async start(context: Context, plans: readonly MemberPlan[] = [{}, {}, {}]): Promise<Site> {
    const { directory } = context;
    const file = (name: string) => join(directory, name);
    const tlsFlags = ["--cert-file", file("server.crt"), "--key-file", file("server.key")];
    const cluster = new Cluster(context, plans, {
      // At the default cost, the logins of this load would need several cores.
      flags: [...tlsFlags, ...serverTlsFlags(directory, "peer-"), "--http-keys", "--bcrypt-cost", "4"],
      tls: "by flags",
    });
    await writeCertificates(directory, [], cluster.members.map(({ host }) => host));
    await cluster.start();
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

  /** With a `focus`, that member gets each script over each protocol, and also watches and keep-alives. The others get few calls. */
  async startLoad(focus?: Member): Promise<Load> {
    const { members } = this.cluster;
    const ca = this.#ca;
    const tokens = await Promise.all(members.map((member) => logIn(member, APPLICATION)));
    for (const url of this.#proxyUrls) {
      const proxy = grpc({ url, ca, token: this.cluster.token });
      await until(() => proxy.call(KV.method.range, { key: bytes("ready") }), `${url} reaches its member`, SETTLING);
      proxy.close!();
    }
    const load = new Load();
    const leader = await this.cluster.leader();
    const root = this.cluster.token;
    const followers = members.filter((member) => member !== leader);
    const pauseMs = focus ? FOCUSED_PAUSE_MS : PAUSE_MS;
    for (const [i, member] of members.entries()) {
      const { name, secureUrl: url } = member;
      const target = { url, ca, token: tokens[i] };
      const callersWith = (token: string | undefined) => [
        ...[grpc, connect, grpcWeb, jsonGateway].map((protocol) => protocol({ url, ca, token })),
        grpc({ url: this.#proxyUrls[i], ca, token }, "proxy"),
      ];
      const callers = callersWith(tokens[i]);
      const asRoot = anyOf(callersWith(root));
      const side = followers.indexOf(member);
      for (const [n, script] of SCRIPTS.entries()) {
        // Without a focus, two followers share the pairs of a script and a protocol, so each pair is at a member that survives.
        const own = callers.filter((_, at) => focus ? member === focus : (n + at) % 2 === side);
        for (const caller of own.length > 0 ? own : [anyOf(callers)]) load.repeat(name, caller, script, pauseMs);
      }
      if (focus !== undefined && member !== focus) continue;
      if (member === focus) {
        for (const caller of callers) {
          const isForPages = ["Connect", "gRPC-Web"].includes(caller.protocol);
          load.repeat(name, caller, isForPages ? scripts.keepAlive : scripts.keepAliveStream, pauseMs);
        }
        for (const protocol of WATCH_PROTOCOLS) load.repeat(name, ...watch(protocol, target), pauseMs);
      }
      load.repeat(name, { ...jsonGateway(target), protocol: "/kv" }, scripts.httpKeys(target), SHORT_PAUSE_MS);
      load.pipeline(name, grpc(target), focus ? FOCUSED_PIPELINE : PIPELINE);
      load.repeat(name, anyOf(callersWith(undefined)), scripts.login(APPLICATION), PAUSE_MS);
      load.repeat(name, asRoot, scripts.usersAndRoles, PAUSE_MS);
      if (focus !== undefined || side === 0) load.repeat(name, asRoot, this.#compaction, SHORT_PAUSE_MS);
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

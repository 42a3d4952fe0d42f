/** The fixture for real members on loopback: a cluster of any mix of programs, and what an operator does to one. */
import { until, type Waiting } from "../../harness/until.ts";
import { initialCluster, ProcessCluster } from "../../processes/cluster.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { gateway } from "../../processes/gateway.ts";
import { programPath } from "../tools.ts";
import type { Host } from "./host.ts";
import { type Kind, Member, type MemberPlan } from "./member.ts";

const WAIT_MS = 90_000;
/** For a cluster that is changing: its members may fail requests meanwhile. */
export const SETTLING: Waiting = { timeoutMs: WAIT_MS, pollMs: 50, retriesErrors: true };

/** For a case that relies on who leads, so that a busy machine causes no election. */
export const STEADY: readonly string[] = ["--election-timeout", "3000"];
/** Without the check that refuses changes of the membership for 5 s after a member was away. */
export const HASTY = "--strict-reconfig-check=false";

export interface MemberInfo {
  readonly ID: string;
  readonly name?: string;
  readonly peerURLs: string[];
  readonly clientURLs?: string[];
  readonly isLearner?: boolean;
}

export interface ClusterOptions {
  /** Of every member. */
  readonly flags?: readonly string[];
  readonly token?: string;
  /** The members reach each other by Unix sockets. */
  readonly hasUnixSockets?: boolean;
  /** Where clients find ca.crt, client.crt and client.key. Members and clients then speak TLS, as the flags say. */
  readonly securityDirectory?: string;
}

export class Cluster extends ProcessCluster<Member> {
  readonly #host: Host;
  readonly #token: string;
  readonly #flags: readonly string[];
  readonly #hasUnixSockets: boolean;
  readonly #securityDirectory: string | undefined;

  constructor(host: Host, options: ClusterOptions = {}) {
    super();
    this.#host = host;
    this.#token = options.token ?? `interop-${host.settings.port}`;
    this.#flags = options.flags ?? [];
    this.#hasUnixSockets = options.hasUnixSockets ?? false;
    this.#securityDirectory = options.securityDirectory;
  }

  /** Starts a new cluster, with a member for each plan or kind, and waits until all of them serve. */
  static async start(
    host: Host,
    plans: readonly (Kind | MemberPlan)[],
    options: ClusterOptions = {},
  ): Promise<Cluster> {
    const cluster = new Cluster(host, options);
    for (const plan of plans) cluster.place(plan);
    await cluster.start();
    return cluster;
  }

  override async start(): Promise<void> {
    for (const member of this.members) this.launch(member, "new");
    for (const member of this.members) await member.ready();
  }

  /** What the clients written in Go have to know of its TLS. */
  get clientEnvironment(): Record<string, string> {
    return this.#securityDirectory === undefined ? {} : { TRAFFIC_TLS: this.#securityDirectory };
  }

  get initialCluster(): string {
    return initialCluster(this.members);
  }

  /** Makes room for another member, which is not started. */
  place(plan: Kind | MemberPlan): Member {
    const { kind = "subject", name, ...own }: MemberPlan = typeof plan === "string" ? { kind: plan } : plan;
    const { subject } = this.#host.settings;
    const member = this.#host.adopt(
      new Member({
        ...own,
        name: name ?? `m${this.#host.takePort()}`,
        directory: this.#host.directory,
        clientPort: this.#host.takePort(),
        peerPort: this.#host.takePort(),
        ...(this.#securityDirectory !== undefined && { securePort: this.#host.takePort() }),
        subject: typeof subject === "string" ? subject.split(/\s+/) : subject,
        hasUnixSocket: this.#hasUnixSockets,
      }, kind),
    );
    this.members.push(member);
    return member;
  }

  launch(member: Member, state: "new" | "existing", flags: readonly string[] = []): void {
    this.#spawn(member, this.initialCluster, state, flags);
  }

  /** Starts it, as whatever kind it now is, and waits until it serves. */
  async restart(member: Member, state: "new" | "existing" = "new"): Promise<void> {
    this.launch(member, state);
    await member.ready();
  }

  /** Until the member, a learner perhaps, has a leader and has applied all that the leader has. */
  async caughtUp(member: Member): Promise<void> {
    const hasCaughtUp = async () => {
      const { raftAppliedIndex: head } = await this.status(await this.leader());
      const own = await this.status(member);
      return own.leader !== undefined && own.leader !== "0" && Number(own.raftAppliedIndex ?? 0) >= Number(head);
    };
    await until(hasCaughtUp, `${member} has caught up`, SETTLING);
  }

  async idOf(member: Member): Promise<string> {
    return (await this.status(member)).header.member_id;
  }

  /** Hands leadership over as `etcdctl move-leader` does, and waits until the member leads. */
  async moveLeader(to: Member): Promise<void> {
    const transfer = async () => {
      const leader = await this.leader();
      if (leader === to) return true;
      await gateway(leader.url, "maintenance/transfer-leadership", { targetID: await this.idOf(to) }, this.token);
      return false;
    };
    await until(transfer, `${to} leads`, SETTLING);
  }

  /** The list as one of the running members has it, asked linearizably. */
  async list(): Promise<MemberInfo[]> {
    return (await this.ask<{ members: MemberInfo[] }>("cluster/member/list", { linearizable: true })).members;
  }

  /** Calls the running members in turn, until one succeeds. */
  ask<Result>(path: string, request: unknown): Promise<Result> {
    let failure: unknown;
    const callEach = async () => {
      for (const member of this.members.filter(({ isRunning }) => isRunning)) {
        try {
          return await gateway<Result>(member.url, path, request, this.token);
        } catch (error) {
          failure = error;
        }
      }
      return undefined;
    };
    return until<Result>(callEach, () => `${path}\n${failure}`, SETTLING);
  }

  /** Adds an empty member of this kind, as a learner or not, and starts it; it may not have caught up yet. */
  async add(kind: Kind, isLearner: boolean = false): Promise<Member> {
    const member = this.place(kind);
    await this.ask("cluster/member/add", { peerURLs: [member.peerUrl], isLearner });
    this.launch(member, "existing");
    return member;
  }

  /** Starts a member of the server under test that adds itself to the cluster, which gets to know it only then. */
  join(member: Member): void {
    const others = this.members.filter((other) => other !== member && other.isRunning);
    this.#spawn(member, "", "new", ["--join", others.map(({ endpoint }) => endpoint).join(",")]);
  }

  /** Takes the member out of the cluster for ever, and waits until its process has ended by itself. */
  async remove(member: Member): Promise<void> {
    const id = (await this.list()).find(({ peerURLs }) => peerURLs.includes(member.peerUrl))!.ID;
    this.members.splice(this.members.indexOf(member), 1);
    await this.ask("cluster/member/remove", { ID: id });
    await until(() => !member.isRunning, `${member}, which was removed, exits`, SETTLING);
    const { signal } = await member.end;
    if (signal === "SIGKILL") throw new Error(`${member}, which was removed, was killed`);
  }

  /** Until the learner has caught up enough that the cluster lets it vote. */
  async promote(member: Member): Promise<void> {
    const id = await this.idOf(member);
    await this.ask("cluster/member/promote", { ID: id });
  }

  /** Throws unless all have the same hash at one revision and the same members. Returns what they agree upon. */
  async compare(members: readonly Member[] = this.members): Promise<string> {
    const endpoints = members.map((member) => member.endpoint).join(",");
    const { stdout } = await executeOrThrow(programPath("traffic"), ["compare", "--endpoints", endpoints], {
      environment: this.clientEnvironment,
    }).catch(
      (error: Error) => {
        throw new Error(`${members.join(", ")} differ\n${error.message}`);
      },
    );
    return stdout.trim();
  }

  #spawn(member: Member, members: string, state: "new" | "existing", flags: readonly string[]): void {
    const identity = ["--initial-cluster", members, "--initial-cluster-state", state];
    member.spawn(...identity, "--initial-cluster-token", this.#token, ...this.#flags, ...flags);
  }
}

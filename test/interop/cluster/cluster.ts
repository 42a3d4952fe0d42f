/** The fixture for real members: a cluster of any mix of programs, and what an operator does to one. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until, type Waiting } from "../../harness/until.ts";
import { execute, executeOrThrow, type Execution } from "../../processes/execute.ts";
import { gateway } from "../../processes/gateway.ts";
import { Process } from "../../processes/process.ts";
import type { PlainProxy } from "../reverse_proxies.ts";
import { programPath } from "../tools.ts";
import { serverTlsFlags, writeCertificates } from "./certificates.ts";
import type { Host } from "./host.ts";
import { type Bootstrap, type Kind, Member, type MemberPlan } from "./member.ts";

const LEADER_TIMEOUT_MS = 30_000;
const LEADER_POLL_MS = 20;
/** A member that is paused or cut off must not delay the search for the leader. */
const PROBE_TIMEOUT_MS = 1000;
const WAIT_MS = 90_000;
/** For a cluster that is changing: its members may fail requests meanwhile. */
export const SETTLING: Waiting = { timeoutMs: WAIT_MS, pollMs: 50, retriesErrors: true };

/** A long election timeout, for a case that relies on its leader and must not have an election on a busy machine. */
export const STEADY: readonly string[] = ["--election-timeout", "3000"];
/** This flag disables the check that refuses membership changes for 5 s after a member was away. */
export const HASTY = "--strict-reconfig-check=false";
/** Longer timeouts for commands on a busy machine. */
export const PATIENT: readonly string[] = ["--command-timeout=30s", "--dial-timeout=30s"];
/** The plans of three members of the server under test. */
export const THREE: readonly MemberPlan[] = named("m0", "m1", "m2");

export interface Status {
  readonly header: { readonly cluster_id: string; readonly member_id: string; readonly revision?: string };
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftAppliedIndex?: string;
  readonly raftTerm?: string;
  readonly isLearner?: boolean;
  readonly version?: string;
  readonly storageVersion?: string;
  readonly dbSize?: string;
  readonly errors?: string[];
}

export interface MemberInfo {
  readonly ID: string;
  readonly name?: string;
  readonly peerURLs: string[];
  readonly clientURLs?: string[];
  readonly isLearner?: boolean;
}

export interface ClusterOptions {
  /** The flags of every member. */
  readonly flags?: readonly string[];
  /** What applies to a member unless its own plan differs. */
  readonly defaults?: MemberPlan;
  /** Default: "static". */
  readonly bootstrap?: Bootstrap;
  /**
   * - "secret": both ports speak only TLS, from a new secret, and authentication is enabled.
   * - "mutual": peers use mTLS, and so do clients at a second port. The certificates are those of `writeCertificates`.
   * - "by flags": like "mutual", but the test writes the certificates and passes their flags.
   *
   * Default: cleartext.
   */
  readonly tls?: "secret" | "mutual" | "by flags";
  /** With "mutual", HTTP gets two ports of its own, by `--listen-client-http-urls`. */
  readonly hasHttpPorts?: boolean | undefined;
  /** The arguments of `addUser`, such as `{ "app:word": ["read --prefix app/"] }`. It needs a secret. */
  readonly users?: Readonly<Record<string, readonly string[]>>;
  /** The members reach each other by Unix sockets. */
  readonly hasUnixSockets?: boolean;
  /** The value of `--initial-cluster-token`. */
  readonly token?: string;
  /** The members' files begin with this, so that clusters of one host can have members with equal names. */
  readonly filePrefix?: string;
}

export class Cluster {
  readonly members: Member[] = [];
  readonly directory: string;
  /** It lies in a folder that is replaced through a symbolic link, as Kubernetes replaces a mounted Secret. */
  readonly secretFile: string;
  /** The flags of every member from its next launch on. */
  flags: readonly string[];
  /** The program that runs an operator's commands. At first it is the server under test. */
  program: readonly string[];
  /** It is sent with this object's requests to the JSON gateway, once authentication is enabled. */
  token: string | undefined;
  /** The NAME:PASSWORD that `etcdctl` uses. */
  login: string | undefined;
  readonly #host: Host;
  readonly #subject: readonly string[];
  readonly #options: ClusterOptions;

  /** Places a member for each plan or kind. None is launched yet. */
  constructor(host: Host, plans: readonly (Kind | MemberPlan)[] = [], options: ClusterOptions = {}) {
    const { subject } = host.settings;
    this.#host = host;
    this.#options = options;
    this.#subject = this.program = typeof subject === "string" ? subject.split(/\s+/) : subject;
    this.directory = host.directory;
    this.secretFile = this.path("mounted", "secret");
    this.flags = options.flags ?? [];
    for (const plan of plans) this.place(plan);
  }

  /** Starts a new cluster, and waits until all of its members serve. */
  static async start(host: Host, plans: readonly (Kind | MemberPlan)[], options?: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(host, plans, options);
    await cluster.start();
    return cluster;
  }

  async start(): Promise<void> {
    const { tls, users = {} } = this.#options;
    if (tls === "mutual") await writeCertificates(this.directory, [], this.members.map(({ host }) => host));
    if (tls === "secret" && !existsSync(this.secretFile)) await this.createSecret();
    await Promise.all(this.members.map((member) => member.start()));
    for (const [login, permissions] of Object.entries(users)) await this.addUser(login, permissions);
  }

  async stop(signal: "SIGTERM" | "SIGKILL" = "SIGKILL"): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop(signal)));
  }

  /** Each is host:port, with TLS if the member has it. */
  get endpoints(): string[] {
    return this.members.map((member) => member.secureEndpoint);
  }

  /** The environment for the clients written in Go. It names the directory of ca.crt, client.crt and client.key. */
  get clientEnvironment(): Record<string, string> {
    return this.#options.tls === undefined ? {} : { TRAFFIC_TLS: this.directory };
  }

  get initialCluster(): string {
    return initialCluster(this.members);
  }

  path(...names: string[]): string {
    return join(this.directory, ...names);
  }

  logTail(): string {
    return this.members.map((member) => member.logTail()).join("");
  }

  /** Gives another member its name, ports and directory, without starting it. */
  place(given: Kind | MemberPlan): Member {
    const plan = { ...this.#options.defaults, ...typeof given === "string" ? { kind: given } : given };
    const { tls, bootstrap = "static", hasHttpPorts, hasUnixSockets, filePrefix = "" } = this.#options;
    const address = (host = "127.0.0.1") => `${host}:${this.#host.takePort()}`;
    const name = plan.name ?? `m${this.#host.takePort()}`;
    // A self-managing member serves clients at the port below its peer port, so the client port is taken first.
    const { endpoint = address(), peerAddress = address() } = plan;
    const [ip] = endpoint.split(":");
    const member: Member = new Member({
      dataDirectory: this.path(filePrefix + name),
      ...plan,
      name,
      endpoint,
      peerAddress,
      secureEndpoint: tls === "mutual" || tls === "by flags" ? address(ip) : undefined,
      httpEndpoints: hasHttpPorts ? [address(ip), address(ip)] : undefined,
      logPath: this.path(`${filePrefix}${name}.log`),
      socketDirectory: hasUnixSockets ? this.directory : undefined,
      subject: this.#subject,
      bootstrap,
      scheme: tls === "secret" ? "https" : "http",
      clusterFlags: () => [...this.#bootstrapFlags(member), ...this.#tlsFlags(), ...this.flags],
    });
    this.members.push(this.#host.adopt(member));
    return member;
  }

  launch(member: Member, state: "new" | "existing", flags: readonly string[] = []): void {
    member.spawn("--initial-cluster-state", state, ...flags);
  }

  /** Starts the member with its current kind of program, and waits until it serves. */
  async restart(member: Member, state: "new" | "existing" = "new"): Promise<void> {
    this.launch(member, state);
    await member.ready();
  }

  status(member: Member, timeoutMs?: number): Promise<Status> {
    return gateway<Status>(member.url, "maintenance/status", {}, this.token, timeoutMs);
  }

  /** Waits until a member reports that it leads. If several do, returns the one with the highest term. */
  leader(timeoutMs: number = LEADER_TIMEOUT_MS): Promise<Member> {
    return until(() => this.#findLeader(), "a leader", { timeoutMs, pollMs: LEADER_POLL_MS });
  }

  /** Waits until the member, which may be a learner, has a leader and has applied all that the leader has. */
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

  /** Transfers the leadership as `etcdctl move-leader` does, and waits until the member leads. */
  async moveLeader(to: Member): Promise<void> {
    const transfer = async () => {
      const leader = await this.leader();
      if (leader === to) return true;
      await gateway(leader.url, "maintenance/transfer-leadership", { targetID: await this.idOf(to) }, this.token);
      return false;
    };
    await until(transfer, `${to} leads`, SETTLING);
  }

  /** Returns the member list, by a linearizable read at one of the running members. */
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

  /** Starts a member of the server under test that adds itself to the cluster. */
  join(member: Member): void {
    const others = this.members.filter((other) => other !== member && other.isRunning);
    member.spawn("--initial-cluster", "", "--join", others.map(({ secureEndpoint }) => secureEndpoint).join());
  }

  /** Removes the member from the cluster, and waits until its process has exited by itself. */
  async remove(member: Member): Promise<void> {
    const id = (await this.list()).find(({ peerURLs }) => peerURLs.includes(member.peerUrl))!.ID;
    this.members.splice(this.members.indexOf(member), 1);
    await this.ask("cluster/member/remove", { ID: id });
    await until(() => !member.isRunning, `${member}, which was removed, exits`, SETTLING);
    const { signal } = await member.end;
    if (signal === "SIGKILL") throw new Error(`${member}, which was removed, was killed`);
  }

  /** Repeats the promotion until the learner has caught up enough to be accepted. */
  async promote(member: Member): Promise<void> {
    const id = await this.idOf(member);
    await this.ask("cluster/member/promote", { ID: id });
  }

  /**
   * Throws unless all members have the same hash at one revision, and the same member list. Returns what they agree on.
   */
  async compare(members: readonly Member[] = this.members): Promise<string> {
    const endpoints = members.map((member) => member.secureEndpoint).join(",");
    const { stdout } = await executeOrThrow(programPath("traffic"), ["compare", "--endpoints", endpoints], {
      environment: this.clientEnvironment,
    }).catch(
      (error: Error) => {
        throw new Error(`${members.join(", ")} differ\n${error.message}`);
      },
    );
    return stdout.trim();
  }

  /** Runs a command of `program`, and returns its output. Throws if it fails. */
  async keelson(...args: string[]): Promise<string> {
    const [program, ...words] = this.program;
    return (await executeOrThrow(program, [...words, ...args])).stdout;
  }

  /** Like `keelson`, for a command that may fail. */
  attempt(...args: string[]): Promise<Execution> {
    const [program, ...words] = this.program;
    return execute(program, [...words, ...args]);
  }

  /** Like `keelson`, at all members and with the secret. */
  asRoot(...args: string[]): Promise<string> {
    return this.keelson(...args, "--endpoints", this.endpoints.join(), "--secret-file", this.secretFile, ...PATIENT);
  }

  /** Runs etcdctl at the cleartext ports of all members, and returns its output. Throws if it fails. */
  async etcdctl(...args: string[]): Promise<string> {
    const endpoints = this.members.map(({ endpoint }) => endpoint).join();
    const user = this.login === undefined ? [] : ["--user", this.login];
    const flags = ["--endpoints", endpoints, "--command-timeout=30s", ...user];
    return (await executeOrThrow(programPath("etcdctl"), [...flags, ...args])).stdout;
  }

  /** Adds the user of NAME:PASSWORD, with a role of that name. Each permission is the end of a `grant-permission`. */
  async addUser(login: string, permissions: readonly string[]): Promise<void> {
    const [name] = login.split(":");
    await this.asRoot("role", "add", name);
    for (const words of permissions) await this.asRoot("role", "grant-permission", name, ...words.split(" "));
    await this.asRoot("user", "add", login);
    await this.asRoot("user", "grant-role", name, name);
  }

  async createSecret(): Promise<void> {
    await this.setSecrets(await this.keelson("secret", "new"));
  }

  setSecrets(...secrets: string[]): Promise<void> {
    const write = (path: string) => writeFileSync(join(path, "secret"), secrets.join(""), { mode: 0o600 });
    return this.replaceFolder("mounted", write);
  }

  /** Replaces `folder` with ca.crt, USER.crt and USER.key from the current secrets. */
  issue(user: string, folder: string): Promise<void> {
    const flags = ["--secret-file", this.secretFile, "--out"];
    return this.replaceFolder(folder, (path) => this.keelson("cert", "issue", user, ...flags, path));
  }

  /** Makes `folder` a link to a new folder, once `fill` has filled that. */
  async replaceFolder(folder: string, fill: (path: string) => unknown): Promise<void> {
    const version = this.path(`${folder}.${crypto.randomUUID()}`);
    mkdirSync(version);
    await fill(version);
    symlinkSync(version, `${version}.link`);
    renameSync(`${version}.link`, this.path(folder));
  }

  /** Starts a load balancer in front of the members. The host ends it. */
  async startBalancer(
    { program, configure }: PlainProxy,
  ): Promise<{ readonly endpoint: string; readonly process: Process }> {
    const port = this.#host.takePort();
    const directory = mkdtempSync(this.path("balancer-"));
    await program.provide();
    const args = configure(directory, port, this.members.map((member) => member.secureHttpEndpoint));
    const process = this.#host.adopt(new Process(`${directory}.log`));
    await process.launch([program.path, ...args], { directory: this.directory }).listensAt(port);
    return { endpoint: `127.0.0.1:${port}`, process };
  }

  #bootstrapFlags({ bootstrap, peerAddress }: Member): string[] {
    if (bootstrap === "by flags") return [];
    if (bootstrap === "self-managed") {
      const peers = this.members.map((member) => member.peerAddress);
      return ["--cluster-peers", peers.join(), "--cluster-address", peerAddress];
    }
    const { token = `interop-${this.#host.settings.port}` } = this.#options;
    return ["--initial-cluster", this.initialCluster, "--initial-cluster-token", token];
  }

  #tlsFlags(): string[] {
    const { tls } = this.#options;
    if (tls === "secret") return ["--secret-file", this.secretFile];
    return tls === "mutual" ? [...serverTlsFlags(this.directory), ...serverTlsFlags(this.directory, "peer-")] : [];
  }

  async #findLeader(): Promise<Member | undefined> {
    const running = this.members.filter((member) => member.isRunning);
    const terms = await Promise.all(running.map(async (member) => {
      const status = await this.status(member, PROBE_TIMEOUT_MS).catch(() => undefined);
      return status !== undefined && status.leader === status.header.member_id ? Number(status.raftTerm) : 0;
    }));
    return running[terms.indexOf(Math.max(1, ...terms))];
  }
}

/** The value of `--initial-cluster`. */
export function initialCluster(members: readonly { readonly name: string; readonly peerUrl: string }[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}

/** The plans of members of the server under test with these names. */
export function named(...names: string[]): MemberPlan[] {
  return names.map((name) => ({ name }));
}

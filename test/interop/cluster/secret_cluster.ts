/** Three members whose URLs and TLS flags change from one start to the next, and the programs that an operator runs on them. */
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execute, executeOrThrow, type Execution } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import type { ClusterNetwork } from "../../robustness/cluster/network.ts";
import type { Context } from "../context.ts";
import { programPath } from "../tools.ts";
import { SETTLING } from "./cluster.ts";
import { Traffic } from "./traffic.ts";

export interface Seat {
  readonly name: string;
  /** host:port */
  readonly client: string;
  readonly peer: string;
  readonly listenPeer: string;
}

/** For a busy machine. */
export const PATIENT: readonly string[] = ["--command-timeout=30s", "--dial-timeout=30s"];

export class SecretCluster {
  readonly seats: readonly Seat[];
  /** A path into a folder that is replaced through a symbolic link, as Kubernetes replaces a mounted Secret. */
  readonly secretFile: string;
  /** What members and commands are started with from now on. At first it is the subject. */
  program: readonly string[];
  readonly #context: Context;
  readonly #processes = new Map<Seat, Process>();
  #versionCount = 0;

  constructor(context: Context, network?: ClusterNetwork) {
    this.#context = context;
    this.program = context.settings.subject.split(/\s+/);
    const address = () => `127.0.0.1:${context.takePort()}`;
    this.seats = ["m1", "m2", "m3"].map((name, i) => {
      const client = address(), peer = network ? new URL(network.peerUrlOf(i)).host : address();
      return { name, client, peer, listenPeer: network ? new URL(network.listenPeerUrlOf(i)).host : peer };
    });
    this.secretFile = this.path("mounted", "secret");
  }

  get endpoints(): string {
    return this.seats.map(({ client }) => client).join(",");
  }

  path(...names: string[]): string {
    return join(this.#context.directory, ...names);
  }

  command(...args: string[]): string[] {
    return [...this.program, ...args];
  }

  async keelson(...args: string[]): Promise<string> {
    const [program, ...rest] = this.command(...args);
    return (await executeOrThrow(program, rest)).stdout;
  }

  /** Also where it fails. */
  attempt(...args: string[]): Promise<Execution> {
    const [program, ...rest] = this.command(...args);
    return execute(program, rest);
  }

  asRoot(...args: string[]): Promise<string> {
    return this.keelson(...args, "--endpoints", this.endpoints, "--secret-file", this.secretFile, ...PATIENT);
  }

  /** etcd's own client, with the files that `cert issue` has put into `folder`. */
  etcdctl(folder: string, user: string | undefined, ...args: string[]): Promise<Execution> {
    const files = user === undefined
      ? []
      : [`--cert=${this.path(folder, user)}.crt`, `--key=${this.path(folder, user)}.key`];
    const ca = `--cacert=${this.path(folder, "ca.crt")}`;
    return execute(programPath("etcdctl"), ["--endpoints", this.endpoints, ca, ...files, ...PATIENT, ...args]);
  }

  /** Makes `folder` a link to a new folder, once `fill` has filled that. */
  async replaceFolder(folder: string, fill: (path: string) => unknown): Promise<void> {
    const version = this.path(`${folder}.${++this.#versionCount}`);
    mkdirSync(version);
    await fill(version);
    symlinkSync(version, `${version}.link`);
    renameSync(`${version}.link`, this.path(folder));
  }

  setSecrets(...secrets: string[]): Promise<void> {
    return this.replaceFolder(
      "mounted",
      (path) => writeFileSync(join(path, "secret"), secrets.join(""), { mode: 0o600 }),
    );
  }

  /** Replaces `folder` with a certificate for `user` from the secrets as they are now. */
  issue(user: string, folder: string): Promise<void> {
    const issue = (path: string) =>
      this.keelson("cert", "issue", user, "--secret-file", this.secretFile, "--out", path);
    return this.replaceFolder(folder, issue);
  }

  /** Stops the member if it runs, and starts it with these schemes on both ports. */
  async launch(seat: Seat, schemes: readonly string[], flags: readonly string[]): Promise<void> {
    await this.#processes.get(seat)?.stop("SIGTERM");
    const urls = (address: string) => schemes.map((scheme) => `${scheme}://${address}`).join(",");
    const command = this.command(
      ...["--name", seat.name, "--data-dir", this.path(seat.name)],
      ...["--listen-client-urls", urls(seat.client), "--advertise-client-urls", urls(seat.client)],
      ...["--listen-peer-urls", urls(seat.listenPeer), "--initial-advertise-peer-urls", `${schemes[0]}://${seat.peer}`],
      ...flags,
    );
    this.#processes.set(seat, this.#context.adopt(new Process(this.path(`${seat.name}.log`)).launch(command)));
  }

  /** Founds a cluster of `seats`. */
  async found(seats: readonly Seat[], scheme: string, flags: readonly string[]): Promise<void> {
    const members = seats.map(({ name, peer }) => `${name}=${scheme}://${peer}`).join(",");
    for (const seat of seats) await this.launch(seat, [scheme], ["--initial-cluster", members, ...flags]);
    for (const seat of seats) await this.ready(seat);
  }

  /** Restarts the members one at a time. */
  async roll(schemes: readonly string[], flags: readonly string[]): Promise<void> {
    for (const seat of this.seats) {
      await this.launch(seat, schemes, flags);
      await this.ready(seat);
    }
  }

  pidOf(seat: Seat): number | undefined {
    return this.#processes.get(seat)?.runningPid;
  }

  signal(seat: Seat, signal: NodeJS.Signals): void {
    this.#processes.get(seat)!.signal(signal);
  }

  ready(seat: Seat): Promise<void> {
    return this.#processes.get(seat)!.logs("now serving peer/client/metrics", { timeoutMs: SETTLING.timeoutMs });
  }

  /** Of its last start. */
  log(seat: Seat): string {
    return this.#processes.get(seat)!.log();
  }

  /** Load by Go's client: with the files of the user "client" in `folder`, or in cleartext. */
  traffic(folder: string | undefined, ...flags: string[]): Promise<Traffic> {
    const clientEnvironment: Record<string, string> = folder === undefined ? {} : { TRAFFIC_TLS: this.path(folder) };
    const target = { endpoints: this.endpoints.split(","), clientEnvironment };
    return Traffic.start(this.#context, target, ["--workers", "2", ...flags]);
  }
}

export function expectMatch(what: string, text: string, pattern: RegExp): void {
  if (!pattern.test(text)) throw new Error(`${what}: expected ${pattern}, got:\n${text}`);
}

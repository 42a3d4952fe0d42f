/** Members in pods. By default they manage themselves, all with the same command, a secret, and a size file. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type TlsOptions } from "../../../src/client/grpc/mod.ts";
import { Cluster, KV, Maintenance, type Member } from "../../../src/client/messages/mod.ts";
import { type Client, EtcdError } from "../../../src/client/mod.ts";
import { until } from "../../harness/until.ts";
import { bytes, prefixEnd } from "../../processes/client.ts";
import type { End } from "../../processes/process.ts";
import { check, type Context } from "../context.ts";
import { Tool } from "../tool.ts";
import type { CommandResult, Mount, Pod } from "./pod.ts";
import { PodNetwork } from "./pod_network.ts";

export const CLIENT_PORT = 2379;
/** The one name for all members. Each has its own name below it. */
export const DOMAIN = "db.test";
/** Paths in a pod. */
export const SECRET_FILE = "/config/secret";
export const BACKUP_URL = "file:///backup";

/** Only a case that fails waits this long. */
const AWAITED_MS_MAX = 90_000;
const CALL_MS_MAX = 2000;
const POLL_MS = 200;
const WITNESS_PREFIX = "/witness/";

export interface DeploymentOptions {
  /** Members are NAME-0, NAME-1, and so on. Default: "db". */
  readonly name?: string;
  /** Whether `--cluster-peers` lists three hosts, or is one name beside a size file. "none": each start has its flags. */
  readonly peers: "list" | "one name" | "none";
  /** Members get no secret, and so use neither TLS nor authentication. */
  readonly isPlaintext?: boolean;
  readonly flags?: readonly string[];
  /** Another deployment, whose network and secret this one shares. */
  readonly beside?: Deployment;
}

export interface StartOptions {
  /** Default: the subject. */
  readonly command?: readonly string[];
  /** Default: that of the index. */
  readonly hostName?: string;
  /** These flags follow the common ones, and so override them. */
  readonly flags?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** A mount at /data replaces the member's own volume. */
  readonly mounts?: readonly Mount[];
  /** DNS keeps the records that it has, until `publish`. */
  readonly isUnpublished?: boolean;
}

export class Deployment {
  readonly network: PodNetwork;
  /** The directory that pods see as /config. */
  readonly config: string;
  /** The directory that pods see as /backup. */
  readonly backup: string;
  readonly #context: Context;
  readonly #options: DeploymentOptions;
  readonly #name: string;
  readonly #pods = new Map<number, Pod>();
  readonly #records = new Map<number, string>();
  #witnessCount = 0;

  static async create(context: Context, options: DeploymentOptions): Promise<Deployment> {
    const { directory, settings: { port } } = context;
    const network = options.beside?.network ??
      await PodNetwork.start({ directory, id: port, onEnd: (cleanup) => context.onEnd(cleanup) });
    return new Deployment(context, network, options);
  }

  private constructor(context: Context, network: PodNetwork, options: DeploymentOptions) {
    this.#context = context;
    this.#options = options;
    this.#name = options.name ?? "db";
    this.network = network;
    this.config = join(context.directory, `${this.#name}-config`);
    this.backup = join(context.directory, `${this.#name}-backup`);
    for (const path of [this.config, this.backup]) mkdirSync(path, { recursive: true, mode: 0o700 });
    const secret = join(this.config, "secret");
    const text = options.beside === undefined
      ? new Tool(context, ["secret", "new"]).succeeds().output
      : readFileSync(join(options.beside.config, "secret"));
    writeFileSync(secret, text, { mode: 0o600 });
    new Tool(context, ["cert", "issue", "root", "--secret-file", secret, "--out", this.config]).succeeds();
    this.setSize(3);
  }

  get isPlaintext(): boolean {
    return this.#options.isPlaintext ?? false;
  }

  /** The credentials of root, from `keelson cert issue`. */
  get tls(): TlsOptions {
    const [ca, cert, key] = ["ca.crt", "root.crt", "root.key"].map((file) =>
      readFileSync(join(this.config, file), "utf8")
    );
    return { ca, cert, key };
  }

  nameOf(index: number): string {
    return `${this.#name}-${index}`;
  }

  /** The directory of this machine that is the member's data directory. */
  volumeOf(index: number): string {
    return join(this.#context.directory, `${this.nameOf(index)}-volume`);
  }

  pod(index: number): Pod {
    return this.#pods.get(index)!;
  }

  /** The address of the member's pod, if it has one. */
  addressOf(index: number): string | undefined {
    return this.#pods.get(index)?.address;
  }

  /** Replaces the file at once, as a kubelet does. */
  setSize(size: number): void {
    writeFileSync(join(this.config, "size.new"), `${size}\n`);
    renameSync(join(this.config, "size.new"), join(this.config, "size"));
  }

  /** Starts a member in a new pod, and so at a new address. Its old pod is killed first. */
  async start(index: number, options: StartOptions = {}): Promise<void> {
    await this.createPod(index, options);
    void this.run(index, options);
  }

  /** Like `start`, but the pod has no process yet. */
  async createPod(index: number, options: StartOptions = {}): Promise<Pod> {
    await this.#pods.get(index)?.delete();
    const volumes = { "/data": this.volumeOf(index), "/backup": this.backup };
    for (const source of Object.values(volumes)) mkdirSync(source, { recursive: true, mode: 0o700 });
    const pod = await this.network.createPod({
      name: options.hostName ?? this.nameOf(index),
      domain: DOMAIN,
      search: [DOMAIN],
      mounts: [
        { source: this.config, target: "/config", isReadOnly: true },
        ...Object.entries(volumes).map(([target, source]) => ({ source, target })),
        ...options.mounts ?? [],
      ],
    });
    this.#pods.set(index, pod);
    if (!options.isUnpublished) this.publish(index);
    return pod;
  }

  async startAll(count = 3, options: StartOptions = {}): Promise<void> {
    for (let index = 0; index < count; index++) await this.start(index, options);
  }

  /** Starts the member's process in the pod that it has. Resolves when it has ended. */
  run(index: number, options: StartOptions = {}): Promise<End> {
    const command = options.command ?? this.#context.settings.subject;
    const environment = { ...this.isPlaintext && { ALLOW_NONE_AUTHENTICATION: "yes" }, ...options.environment };
    return this.pod(index).start([...command, ...this.flagsOf(options)], { environment });
  }

  flagsOf({ flags = [] }: StartOptions): string[] {
    const peers = {
      "list": ["--cluster-peers", [0, 1, 2].map((i) => this.nameOf(i)).join(",")],
      "one name": ["--cluster-peers", DOMAIN, "--cluster-size-file", "/config/size"],
      "none": [],
    }[this.#options.peers];
    const secret = this.isPlaintext ? [] : ["--secret-file", SECRET_FILE];
    return [...peers, ...secret, "--data-dir", "/data", ...this.#options.flags ?? [], ...flags];
  }

  /** Points the member's own name, and its part of the name for all, to an address. Default: that of its pod. */
  publish(index: number, address: string | undefined = this.addressOf(index)): void {
    const { hosts } = this.network;
    const name = `${this.nameOf(index)}.${DOMAIN}`;
    const others = [hosts[DOMAIN] ?? []].flat().filter((other) => other !== this.#records.get(index));
    if (address === undefined) {
      this.#records.delete(index);
      delete hosts[name];
    } else {
      this.#records.set(index, address);
      hosts[name] = address;
    }
    hosts[DOMAIN] = address === undefined ? others : [...others, address];
  }

  /** Deletes the pod and its DNS records, and keeps the volume. */
  async stop(index: number, signal: "SIGTERM" | "SIGKILL" = "SIGKILL"): Promise<void> {
    const pod = this.#pods.get(index);
    this.#pods.delete(index);
    await pod?.stop(signal);
    await pod?.delete();
    this.publish(index);
  }

  /** Deletes the pods and their volumes. */
  async wipe(...indexes: number[]): Promise<void> {
    await Promise.all(indexes.map((index) => this.stop(index)));
    for (const index of indexes) rmSync(this.volumeOf(index), { recursive: true, force: true });
  }

  /** Runs a command of the subject in a member's pod, against that member, with the secret. */
  command(index: number, ...args: string[]): Promise<CommandResult> {
    const connection = ["--endpoints", `https://${this.nameOf(index)}:${CLIENT_PORT}`, "--secret-file", SECRET_FILE];
    return this.pod(index).exec([...this.#context.settings.subject, ...args, ...connection]);
  }

  connect(...indexes: number[]): Client {
    return connect(indexes.map((index) => `https://${this.addressOf(index)}:${CLIENT_PORT}`), { tls: this.tls });
  }

  /** Undefined if the member does not respond soon, or responds with an error. */
  async ask<T>(
    index: number,
    call: (client: Client, options: { signal: AbortSignal }) => Promise<T>,
  ): Promise<T | undefined> {
    using client = this.connect(index);
    try {
      return await call(client, { signal: AbortSignal.timeout(CALL_MS_MAX) });
    } catch (error) {
      if (error instanceof EtcdError) return undefined;
      throw error;
    }
  }

  /** Whether the member serves even the weakest request. */
  async serves(index: number): Promise<boolean> {
    return await this.ask(index, (client, options) => client.call(Maintenance.status, {}, options)) !== undefined;
  }

  /** Polls until `look` returns something. Throws if that takes too long, or if a member ends by itself. */
  until<T>(what: string, look: () => T | undefined | false | Promise<T | undefined | false>): Promise<T> {
    const lookOrFail = async () => {
      const found = await look();
      if (found !== undefined && found !== false) return found;
      const ended = [...this.#pods.values()].find(({ isRunning }) => !isRunning);
      check(ended === undefined, `${ended?.name} has ended while waiting for ${what}\n${this.#logTails()}`);
      return false;
    };
    return until<T>(lookOrFail, () => `${what}\n${this.#logTails()}`, { timeoutMs: AWAITED_MS_MAX, pollMs: POLL_MS });
  }

  /** Waits until the member's present pod has logged a match. */
  async untilSaid(index: number, pattern: RegExp): Promise<void> {
    await this.until(`${this.nameOf(index)} to log ${pattern}`, () => pattern.test(this.pod(index).log()));
  }

  /** Waits until exactly the first `size` members are the voters of one cluster, and each serves a linearizable read. */
  async untilComplete(size = 3): Promise<{ clusterId: bigint; members: readonly Member[] }> {
    const indexes = Array.from({ length: size }, (_, index) => index);
    return await this.until(`${size} voters`, async () => {
      const lists = [];
      for (const index of indexes) {
        const list = await this.ask(index, (client, o) => client.call(Cluster.memberList, { linearizable: true }, o));
        const own = list?.members.find(({ ID }) => ID === list.header!.member_id);
        if (list?.members.length !== size || own === undefined || list.members.some((one) => one.isLearner)) return;
        lists.push(list);
      }
      const ids = new Set(lists.map(({ header }) => header!.cluster_id));
      check(ids.size === 1, `there are ${ids.size} clusters\n${this.#logTails()}`);
      return { clusterId: [...ids][0]!, members: lists[0]!.members };
    });
  }

  async untilLeader(index: number): Promise<void> {
    await this.until(`${this.nameOf(index)} to lead`, async () => {
      const status = await this.ask(index, (client, options) => client.call(Maintenance.status, {}, options));
      return status !== undefined && status.leader === status.header!.member_id;
    });
  }

  /** Writes one more key that `checkWitnesses` expects. */
  async addWitness(index = 0): Promise<void> {
    const key = `${WITNESS_PREFIX}${this.#witnessCount++}`;
    await this.until("a put", () => this.ask(index, (client, options) => client.put(key, this.#name, options)));
  }

  /** Throws unless the member has every witness. It needs no quorum, but must have caught up. */
  async checkWitnesses(index: number): Promise<void> {
    const range = { key: bytes(WITNESS_PREFIX), range_end: prefixEnd(WITNESS_PREFIX), serializable: true };
    const { kvs } = await this.until("a read", () => this.ask(index, (client, o) => client.call(KV.range, range, o)));
    const count = kvs.filter(({ value }) => Buffer.from(value).toString() === this.#name).length;
    check(
      count === this.#witnessCount,
      `${this.nameOf(index)} has ${count} of ${this.#witnessCount} acknowledged keys`,
    );
  }

  /** Waits for a complete cluster, and checks every member's data. Returns the cluster ID. */
  async untilWhole(size = 3): Promise<bigint> {
    const { clusterId } = await this.untilComplete(size);
    for (let index = 0; index < size; index++) await this.checkWitnesses(index);
    await this.addWitness();
    return clusterId;
  }

  #logTails(): string {
    return [...this.#pods.values()].map((pod) => pod.logTail(4)).join("");
  }
}

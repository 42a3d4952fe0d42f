/** A member as a process, Keelson's or etcd's: its address, data directory and flags outlast each launch. */
import { closeSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { within } from "../harness/until.ts";
import { bytes, Client } from "./client.ts";
import { gateway } from "./gateway.ts";
import { type LaunchOptions, Process } from "./process.ts";

const READY_TIMEOUT_MS = 60_000;
const READ_TIMEOUT_MS = 10_000;
const CALL_TIMEOUT_MS = 60_000;
/** Short, because benchmarks measure the time until a member is ready. */
const READY_POLL_MS = 5;

export interface MemberOptions extends LaunchOptions {
  /** The program and its first arguments. */
  readonly command: readonly string[];
  readonly dataDirectory: string;
  /** Default: beside the data directory. */
  readonly logPath?: string;
  /** Clients are served on this loopback port, without TLS. */
  readonly port: number;
  /** Default: "default", as in etcd. */
  readonly name?: string;
  /** The peer URL to listen on and advertise. Default: any free port, which suits a member without peers. */
  readonly peerUrl?: string;
  /** They come last, so they override the flags that follow from the other options. */
  readonly flags?: readonly string[];
  readonly readyTimeoutMs?: number;
}

export class MemberProcess extends Process {
  readonly name: string;
  readonly port: number;
  readonly dataDirectory: string;
  readonly #options: MemberOptions;

  constructor(options: MemberOptions) {
    super(options.logPath ?? `${options.dataDirectory}.log`);
    this.name = options.name ?? "default";
    this.port = options.port;
    this.dataDirectory = options.dataDirectory;
    this.#options = options;
  }

  get host(): string {
    return new URL(this.url).hostname;
  }

  /** host:port */
  get endpoint(): string {
    return `127.0.0.1:${this.port}`;
  }

  get url(): string {
    return `http://${this.endpoint}`;
  }

  get peerUrl(): string {
    return this.#options.peerUrl ?? "http://127.0.0.1:0";
  }

  /** Launches it without waiting. These flags come last, and apply to this launch only. */
  spawn(...flags: string[]): void {
    const { name, peerUrl } = this.#options;
    this.launch([
      ...this.#options.command,
      ...name === undefined ? [] : ["--name", name],
      ...["--data-dir", this.dataDirectory, "--listen-client-urls", this.url, "--advertise-client-urls", this.url],
      ...["--listen-peer-urls", this.peerUrl],
      ...peerUrl === undefined ? [] : ["--initial-advertise-peer-urls", peerUrl],
      ...this.#options.flags ?? [],
      ...flags,
    ], this.#options);
  }

  /** Waits until it serves a linearizable read. Throws if it ends first. */
  ready(): Promise<void> {
    const timeoutMs = this.#options.readyTimeoutMs ?? READY_TIMEOUT_MS;
    const serves = async () => this.isRunning && await this.#servesRead() && this.isRunning;
    return this.reaches(serves, "serves a read", { timeoutMs, pollMs: READY_POLL_MS });
  }

  async start(): Promise<void> {
    this.spawn();
    await this.ready();
  }

  async restart(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    await this.stop(signal);
    await this.start();
  }

  wipe(): void {
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }

  /** Makes one or more calls on a new connection. */
  async withClient<T>(call: (client: Client) => Promise<T>, timeoutMs: number): Promise<T> {
    const client = await within(timeoutMs, Client.open(this.port, { host: this.host }));
    return await within(timeoutMs, call(client)).finally(() => client.close());
  }

  /** A call of the JSON gateway. */
  call<T>(path: string, request: unknown): Promise<T> {
    return gateway<T>(this.url, path, request, undefined, CALL_TIMEOUT_MS);
  }

  async put(key: string, value: string): Promise<void> {
    await this.call("kv/put", { key: btoa(key), value: btoa(value) });
  }

  async get(key: string): Promise<string | undefined> {
    const { kvs } = await this.call<{ kvs?: { value: string }[] }>("kv/range", { key: btoa(key) });
    return kvs === undefined ? undefined : atob(kvs[0].value);
  }

  /** The complete lines that its last launch has logged. */
  entries(): { readonly msg: string; readonly error?: string }[] {
    return this.lastLog().split("\n").slice(0, -1).map((line) => JSON.parse(line));
  }

  /** The samples of /metrics. Throws if the request fails. */
  async metrics(): Promise<Record<string, number>> {
    const response = await fetch(`${this.url}/metrics`);
    const samples: Record<string, number> = {};
    for (const line of (await response.text()).split("\n")) {
      const space = line.lastIndexOf(" ");
      if (space > 0 && !line.startsWith("#")) samples[line.slice(0, space)] = Number(line.slice(space + 1));
    }
    return samples;
  }

  /** The current and the peak resident memory of the process, in bytes. */
  memory(): { now: number; peak: number } {
    const status = readFileSync(`/proc/${this.pid}/status`, "utf8");
    const sizeOf = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(status)?.[1]) * 1024;
    return { now: sizeOf("VmRSS"), peak: sizeOf("VmHWM") };
  }

  /** Resets the peak that `memory` reports to the current resident memory. */
  resetMemoryPeak(): void {
    const file = openSync(`/proc/${this.pid}/clear_refs`, "w");
    try {
      writeSync(file, "5");
    } finally {
      closeSync(file);
    }
  }

  #servesRead(): Promise<boolean> {
    return this.withClient((client) => client.call(KV.method.range, { key: bytes("ready") }), READ_TIMEOUT_MS)
      // The caller is checked only after the read index has been confirmed.
      .then(() => true, (error: Error) => error.message.includes("user name is empty"));
  }
}

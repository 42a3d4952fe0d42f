import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { execute, type Execution } from "../../processes/execute.ts";
import { type End, Process } from "../../processes/process.ts";
import type { Context } from "../context.ts";
import { programPath } from "../tools.ts";

const POLL_MS = 200;

/** Three members on one machine, judged by etcdctl. */
export class Trio {
  readonly #context: Context;
  readonly #running: Process[] = [];
  /** Each client port is the one below the peer port. */
  readonly peerPorts: readonly number[];
  readonly metricsPort: number;

  constructor(context: Context) {
    this.#context = context;
    this.peerPorts = [0, 1, 2].map(() => [context.takePort(), context.takePort()][1]);
    this.metricsPort = context.takePort();
  }

  directory(n: number): string {
    return join(this.#context.directory, `m${n}`);
  }

  address(n: number): string {
    return `127.0.0.1:${this.peerPorts[n]}`;
  }

  start(n: number, flags: readonly string[], command = this.#context.settings.subject.split(/\s+/)): void {
    const all = [...command, "--name", `m${n}`, "--data-dir", this.directory(n), ...flags];
    this.#running[n] = this.#context.adopt(new Process(`${this.directory(n)}.log`).launch(all));
  }

  startPiloted(n: number, flags: readonly string[] = [], command?: string[]): void {
    const peers = [0, 1, 2].map((each) => this.address(each)).join(",");
    this.start(n, ["--cluster-peers", peers, "--cluster-address", this.address(n), ...flags], command);
  }

  /** With etcd's flags. */
  startStatic(n: number, command?: string[]): void {
    const initial = [0, 1, 2].map((each) => `m${each}=http://${this.address(each)}`).join(",");
    const [peer, client] = [`http://${this.address(n)}`, `http://${this.endpoint(n)}`];
    this.start(n, [
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", initial],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ], command);
  }

  stop(n: number, signal: "SIGTERM" | "SIGKILL"): Promise<End> {
    return this.#running[n].stop(signal);
  }

  process(n: number): Process {
    return this.#running[n];
  }

  etcdctl(n: number, ...words: string[]): Promise<Execution> {
    return execute(programPath("etcdctl"), ["--endpoints", this.endpoint(n), ...words]);
  }

  endpoint(n: number): string {
    return `127.0.0.1:${this.peerPorts[n] - 1}`;
  }

  keelson(...words: string[]): Promise<Execution> {
    const [program, ...own] = this.#context.settings.subject.split(/\s+/);
    return execute(program, [...own, ...words]);
  }

  /** Replaces a directory by a copy of another. Neither may be in use. */
  copy(from: string, to: string): void {
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true });
  }

  /** Empty if the member does not respond. */
  page(n: number, path: string): Promise<string> {
    return fetch(`http://${this.endpoint(n)}${path}`, { signal: AbortSignal.timeout(2000) })
      .then((response) => response.text(), () => "");
  }

  /** Waits until the member does not serve for that reason, and its metrics show it. */
  async waitsFor(n: number, reason: RegExp): Promise<void> {
    await until(
      async () => reason.test(await this.page(n, "/readyz").finally(() => delay(POLL_MS))),
      `m${n}: ${reason}`,
    );
    await until(
      async () => /^keelson_autopilot_waiting 1$/m.test(await this.page(n, "/metrics")),
      `m${n} sets the gauge`,
    );
  }

  /** Waits until the voters are exactly these, and none has the ID `without`. Returns their IDs by name. */
  async voters(names: string, without?: string): Promise<Record<string, string>> {
    let rows: string[][] = [];
    await until(async () => {
      await delay(POLL_MS);
      rows = (await this.etcdctl(0, "member", "list")).stdout.trim().split("\n").map((line) => line.split(", "));
      return rows.map((row) => row[2]).sort().join() === names &&
        rows.every((row) => row[5] === "false" && row[0] !== without);
    }, `the voters ${names}`);
    return Object.fromEntries(rows.map(([id, , name]) => [name, id]));
  }

  /** Returns the revision. Do not assume it: an attempt that has failed may have been applied too. */
  put(value = "yes", n = 0): Promise<number> {
    return until(async () => {
      const { code, stdout } = await this.etcdctl(n, "put", "kept", value, "-w", "json");
      return code === 0 && JSON.parse(stdout).header.revision;
    }, "a put succeeds");
  }

  async hasKey(n: number, value = "yes"): Promise<void> {
    await until(
      async () => (await this.etcdctl(n, "get", "kept")).stdout === `kept\n${value}\n`,
      `m${n} serves the key`,
    );
  }
}

import assert from "node:assert/strict";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { BackgroundProcess } from "../background.ts";
import type { Case, Context } from "../context.ts";
import { delay, execute, type Execution } from "../process.ts";
import { programPath } from "../tools.ts";

const POLL_MS = 200;

/** Three members on one machine, judged by etcdctl. */
class Trio {
  readonly #context: Context;
  readonly #running: BackgroundProcess[] = [];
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
    this.#running[n] = this.#context.adopt(new BackgroundProcess(all, `${this.directory(n)}.log`));
  }

  startPiloted(n: number, flags: readonly string[] = []): void {
    const peers = [0, 1, 2].map((each) => this.address(each)).join(",");
    this.start(n, ["--cluster-peers", peers, "--cluster-address", this.address(n), ...flags]);
  }

  stop(n: number, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    return this.#running[n].stop(signal);
  }

  etcdctl(n: number, ...words: string[]): Promise<Execution> {
    return execute(programPath("etcdctl"), ["--endpoints", `127.0.0.1:${this.peerPorts[n] - 1}`, ...words]);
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

  async put(): Promise<void> {
    await until(async () => (await this.etcdctl(0, "put", "kept", "yes")).code === 0, "a put succeeds");
  }

  async hasKey(n: number): Promise<void> {
    await until(async () => (await this.etcdctl(n, "get", "kept")).stdout === "kept\nyes\n", `m${n} serves the key`);
  }
}

export const autopilot: Case = {
  name: "autopilot",
  about: "members with --cluster-peers wait for each other, found a cluster, replace a wiped disk, shrink and grow",
  async run(context) {
    const trio = new Trio(context);
    const sizeFile = join(context.directory, "size");
    const flags = ["--cluster-size-file", sizeFile, "--strict-reconfig-check=false"];
    writeFileSync(sizeFile, "3\n");
    trio.startPiloted(0, [...flags, "--listen-metrics-urls", `http://127.0.0.1:${trio.metricsPort}`]);
    trio.startPiloted(1, flags);
    const probe = (path: string) =>
      fetch(`http://127.0.0.1:${trio.metricsPort}${path}`, { signal: AbortSignal.timeout(2000) });
    const reason = () => probe("/readyz").then((response) => response.text(), () => "");
    await until(
      async () => (await reason()).includes(`waiting for http://${trio.address(2)}`),
      "m0 names the missing peer",
    );
    await until(() => probe("/livez").then(({ ok }) => ok, () => false), "m0 is alive while it waits");

    trio.startPiloted(2, flags);
    const founders = await trio.voters("m0,m1,m2");
    await trio.put();

    await trio.stop(2, "SIGKILL");
    rmSync(trio.directory(2), { recursive: true });
    trio.startPiloted(2, flags);
    const healed = await trio.voters("m0,m1,m2", founders.m2);
    assert.deepEqual([healed.m0, healed.m1], [founders.m0, founders.m1]);
    await trio.hasKey(2);

    writeFileSync(sizeFile, "1\n");
    await trio.voters("m0");
    await until(() => [1, 2].every((n) => readdirSync(trio.directory(n)).some((name) => name.startsWith("removed-"))));
    writeFileSync(sizeFile, "3\n");
    await trio.voters("m0,m1,m2");
    await trio.hasKey(1);
  },
};

export const autopilotAdoption: Case = {
  name: "autopilot_adoption",
  about:
    "a cluster of etcd moves to --cluster-peers member by member, heals a wiped disk, and etcd takes a member back",
  nightly: "restarts five members in turn",
  async run(context) {
    const trio = new Trio(context);
    const initial = [0, 1, 2].map((n) => `m${n}=http://${trio.address(n)}`).join(",");
    const startEtcd = (n: number) => {
      const [peer, client] = [`http://${trio.address(n)}`, `http://127.0.0.1:${trio.peerPorts[n] - 1}`];
      trio.start(n, [
        ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", initial],
        ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ], [programPath("server")]);
    };
    for (const n of [0, 1, 2]) startEtcd(n);
    const before = await trio.voters("m0,m1,m2");
    await trio.put();
    for (const n of [0, 1, 2]) {
      await trio.stop(n, "SIGTERM");
      trio.startPiloted(n);
      await trio.hasKey(n);
    }
    assert.deepEqual(await trio.voters("m0,m1,m2"), before);

    await trio.stop(2, "SIGKILL");
    rmSync(trio.directory(2), { recursive: true });
    trio.startPiloted(2);
    await trio.voters("m0,m1,m2", before.m2);
    await trio.stop(2, "SIGTERM");
    startEtcd(2);
    await trio.hasKey(2);
  },
};

/** Members of both programs that nobody has listed find each other. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { startDnsServer } from "../../harness/dns_server.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { PATIENT } from "../cluster/secret_cluster.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { MissingRequirement, programPath } from "../tools.ts";

type Kind = "etcd" | "subject";

/** No other server of names is at this address of loopback. */
const DNS_HOST = "127.0.0.77";
const DOMAIN = "cluster.test";

export const clusterFound: Case = {
  name: "cluster_found",
  about: "etcd and the server under test find each other by DNS, and by a registry; tools find them, too",
  nightly: "waits for many elections and timeouts",
  async run(context) {
    requireRoot();
    const byName = (["etcd", "subject", "subject"] as const).map((kind) => new Founder(context, kind));
    const locations = (port: keyof Founder) =>
      byName.map((member) => ({ host: `host.${DOMAIN}`, port: Number(member[port]) }));
    const dns = await startDnsServer({
      [`_etcd-server._tcp.${DOMAIN}`]: locations("peerPort"),
      [`_etcd-client._tcp.${DOMAIN}`]: locations("clientPort"),
    }, { host: DNS_HOST, port: 53, hosts: { [`host.${DOMAIN}`]: "127.0.0.1" } });
    try {
      for (const member of byName) member.start([`--discovery-srv=${DOMAIN}`]);
      await Promise.all(byName.map((member) => member.ready()));
      await compareTools(context);
    } finally {
      dns.stop();
    }

    const [registry] = byName;
    await etcdctl(registry.endpoint, "put", "/_etcd/registry/meeting/_config/size", "2");
    const byToken = (["etcd", "subject"] as const).map((kind) => new Founder(context, kind));
    for (const member of byToken) {
      member.start(["--discovery-token=meeting", `--discovery-endpoints=${registry.endpoint}`]);
    }
    await Promise.all(byToken.map((member) => member.ready()));
    for (const members of [byName, byToken]) {
      const [first, ...others] = await Promise.all(members.map(({ endpoint }) => etcdctl(endpoint, "member", "list")));
      if (first.trim().split("\n").length !== members.length) throw new Error(`not all have met:\n${first}`);
      for (const other of others) expectEqual("the member list", first, other);
    }
    return "3 members by DNS, 2 by a registry";
  },
};

/** etcd asks the system for names, so the system has to be told whom to ask. */
function requireRoot(): void {
  if (process.getuid?.() === 0 && existsSync("/usr/bin/unshare")) return;
  throw new MissingRequirement("cluster_found needs root and unshare, to give its members a resolv.conf of their own");
}

/** A command that resolves names by the test's server. */
function withNames(context: Context, command: readonly string[]): string[] {
  const path = join(context.directory, "resolv.conf");
  writeFileSync(path, `nameserver ${DNS_HOST}\n`);
  return ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', path, ...command];
}

class Founder {
  readonly clientPort: number;
  readonly peerPort: number;
  readonly #context: Context;
  readonly #kind: Kind;
  #process: Process | undefined;

  constructor(context: Context, kind: Kind) {
    this.#context = context;
    this.#kind = kind;
    this.clientPort = context.takePort();
    this.peerPort = context.takePort();
  }

  get endpoint(): string {
    return `127.0.0.1:${this.clientPort}`;
  }

  start(flags: readonly string[]): void {
    const { directory, settings } = this.#context;
    const name = `m${this.clientPort}`;
    const command = this.#kind === "etcd" ? [programPath("server")] : settings.subject.split(/\s+/);
    const [client, peer] = [this.clientPort, this.peerPort].map((port) => `http://127.0.0.1:${port}`);
    const own = [`--name=${name}`, `--data-dir=${join(directory, name)}`, "--log-level=info"];
    const urls = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`, `--listen-peer-urls=${peer}`];
    const line = withNames(this.#context, [
      ...[...command, ...own, ...urls, `--initial-advertise-peer-urls=${peer}`],
      ...flags,
    ]);
    this.#process = this.#context.adopt(new Process(join(directory, `${name}.log`)).launch(line));
  }

  async ready(): Promise<void> {
    await this.#process!.listensAt(this.clientPort);
    await etcdctl(this.endpoint, "get", "ready");
  }
}

async function etcdctl(endpoint: string, ...words: string[]): Promise<string> {
  return (await executeOrThrow(programPath("etcdctl"), ["--endpoints", endpoint, ...PATIENT, ...words])).stdout;
}

/** Both tools find the members by their domain. */
async function compareTools(context: Context): Promise<void> {
  const { subject } = context.settings;
  const run = async (command: readonly string[]) => {
    const words = ["get", "absent", "-w", "json", `--discovery-srv=${DOMAIN}`];
    const [program, ...args] = withNames(context, [...command, ...words]);
    const { code, stdout } = await execute(program, args);
    return `${code} ${stdout.replace(/"member_id":\d+/, "")}`;
  };
  expectEqual("get --discovery-srv", await run([programPath("etcdctl")]), await run(subject.split(/\s+/)));
}

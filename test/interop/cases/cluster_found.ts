/** Members of both programs find each other by discovery, without a list of members. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { startDnsServer } from "../../harness/dns_server.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Cluster, PATIENT } from "../cluster/cluster.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { MissingRequirement, programPath } from "../tools.ts";

/** No other DNS server listens on this loopback address. */
const DNS_HOST = "127.0.0.77";
const DOMAIN = "cluster.test";

export const clusterFound: Case = {
  name: "cluster_found",
  about: "etcd and the server under test find each other by DNS, and by a registry; tools find them, too",
  async run(context) {
    requireRoot();
    const options = { bootstrap: "by flags", defaults: { wrapper: withNames(context, []) } } as const;
    const byName = new Cluster(context, ["etcd", "subject", "subject"], {
      ...options,
      flags: [`--discovery-srv=${DOMAIN}`],
    });
    const locations = (addresses: string[]) =>
      addresses.map((address) => ({ host: `host.${DOMAIN}`, port: Number(address.split(":")[1]) }));
    const dns = await startDnsServer({
      [`_etcd-server._tcp.${DOMAIN}`]: locations(byName.members.map(({ peerAddress }) => peerAddress)),
      [`_etcd-client._tcp.${DOMAIN}`]: locations(byName.endpoints),
    }, { host: DNS_HOST, port: 53, hosts: { [`host.${DOMAIN}`]: "127.0.0.1" } });
    try {
      await byName.start();
      await compareTools(context);
    } finally {
      dns.stop();
    }

    const [registry] = byName.members;
    await etcdctl(registry.endpoint, "put", "/_etcd/registry/meeting/_config/size", "2");
    const flags = ["--discovery-token=meeting", `--discovery-endpoints=${registry.endpoint}`];
    const byToken = await Cluster.start(context, ["etcd", "subject"], { ...options, flags });
    for (const { members } of [byName, byToken]) {
      const [first, ...others] = await Promise.all(members.map(({ endpoint }) => etcdctl(endpoint, "member", "list")));
      if (first.trim().split("\n").length !== members.length) throw new Error(`not all have met:\n${first}`);
      for (const other of others) expectEqual("the member list", first, other);
    }
    return "3 members by DNS, 2 by a registry";
  },
};

/** etcd uses the system's resolver, and only root can point that resolver at the test's DNS server. */
function requireRoot(): void {
  if (process.getuid?.() === 0 && existsSync("/usr/bin/unshare")) return;
  throw new MissingRequirement("cluster_found needs root and unshare, to give its members a resolv.conf of their own");
}

/** Wraps a command so that it resolves names with the test's DNS server. */
function withNames(context: Context, command: readonly string[]): string[] {
  const path = join(context.directory, "resolv.conf");
  writeFileSync(path, `nameserver ${DNS_HOST}\n`);
  return ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', path, ...command];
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

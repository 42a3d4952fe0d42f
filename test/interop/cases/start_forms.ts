import { readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { MissingRequirement } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, expectAlike, memberFlags, type Outcomes, Program } from "../forms.ts";
import type { ServerKind } from "../process.ts";

const LISTEN_HOSTS = ["0.0.0.0", "[::]", "127.0.0.1", "[::1]", "localhost", "[::ffff:127.0.0.1]"];

export const addressForms: Case = {
  name: "address_forms",
  about:
    "each form of a listen address serves the address families that it does in etcd, on every port and in the proxies",
  release: "it starts eighteen servers; a unit test covers the wildcard",
  async run(context) {
    if (!Object.values(networkInterfaces()).flat().some((found) => found?.address === "::1")) {
      throw new MissingRequirement("this machine has no IPv6 on loopback");
    }
    return `${await expectAlike("listen addresses", (kind) => addressOutcomes(context, kind))} forms`;
  },
};

async function addressOutcomes(context: Context, kind: ServerKind): Promise<Outcomes> {
  const outcomes = new Map<string, string>();
  const flagNames = ["listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "listen-metrics-urls"];
  const { flags, client } = memberFlags(context);
  const ports = flagNames.map(() => context.takePort());
  for (const host of LISTEN_HOSTS) {
    const listens = flagNames.map((name, i) => `--${name}=http://${host}:${ports[i]}`);
    const member = new Program(context, [...commandOf(context, kind), ...flags, ...listens]);
    await member.serves();
    for (const [i, name] of flagNames.entries()) outcomes.set(`--${name} ${host}`, await familiesAt(ports[i]));
    await member.stop();
  }
  const member = new Program(context, [...commandOf(context, kind), ...flags]);
  await member.serves();
  for (const command of ["gateway", "grpc-proxy"]) {
    const args = [command, "start", `--endpoints=${new URL(client).host}`, `--listen-addr=0.0.0.0:${ports[0]}`];
    const proxy = new Program(context, [...commandOf(context, kind), ...args]);
    await until(async () => await familiesAt(ports[0]) !== "", `the ${command} listens`);
    outcomes.set(command, await familiesAt(ports[0]));
    await proxy.stop();
  }
  await member.stop();
  return outcomes;
}

/** The loopback addresses at which `port` accepts connections. */
async function familiesAt(port: number): Promise<string> {
  const accepted = await Promise.all(["127.0.0.1", "::1"].map((host) =>
    new Promise<string[]>((resolve) => {
      const socket = connect(port, host, () => {
        socket.destroy();
        resolve([host]);
      }).on("error", () => resolve([]));
    })
  ));
  return accepted.flat().join(" and ");
}

/** Each is appended to a file with the member's URLs. The data directory that appears shows which value was taken. */
const FILES = [
  "enable-pprof: no\npre-vote: On\nstrict-reconfig-check: y",
  "data-dir: first\ndata-dir: second",
  "Data-Dir: capitals",
  "data-dir: lower\nDATA-DIR: upper",
  "data-dir: first\n---\ndata-dir: second",
  "base: &base\n  data-dir: merged\n<<: *base",
  "data-dir: before\n<<: {data-dir: merged}",
  "<<: [{data-dir: first}, {data-dir: second}]",
  "data-dir: first\ndata-dir:",
  "data-dir: !!str 12\r\nmax-wals: 5\r\n...",
  "quota-backend-bytes: 8_589_934_592\nmax-txn-ops: 0x100\nmax-wals: 010\nmax-request-bytes: 1e6",
  "quota-backend-bytes: 9223372036854775807",
  "initial-cluster-state: ''\nauth-token: ''\nv2-deprecation: whatever\nlog-format: ''\nmetrics: ''\ncors: ''",
  "log-level: ''\nwal-dir: ''\ntls-min-version: ''\nauto-compaction-retention: ''\nfeature-gates: ''",
  "log-outputs: []\ncipher-suites: []\nclient-transport-security: {}",
  "self-signed-cert-validity: 0\npeer-transport-security: {auto-tls: yes}",
  "enable-v2: true\nproxy: 'off'\nproxy-failure-wait: 5000\ndiscovery: ''\ndiscovery-fallback: proxy\ndebug: false",
  "raft-read-timeout: 10s\nexperimental-corrupt-check-time: 5m\nunknown: {nested: [1, 2]}",
  "cipher-suites: [TLS_RSA_WITH_RC4_128_SHA, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]",
  // etcd refuses these.
  "max-wals: 1.5",
  "max-wals: '5'",
  "pre-vote: 'true'",
  "corrupt-check-time: 5y",
  "data-dir: [a]",
  "data-dir: *missing",
  "initial-cluster-state: other",
  "\tdata-dir: tab",
];

const ENVIRONMENTS: readonly Record<string, string>[] = [
  { ETCD_VERSION: "v3.7.1", ETCD_DATA_DIR: "variable" },
  { ETCD_PORT: "tcp://10.0.0.1:2379", ETCD_SERVICE_HOST: "10.0.0.1", ETCD_ROOT_PASSWORD: "secret" },
  { ETCD_ENABLE_V2: "yes", ETCD_PROXY: "off", ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK: "True", ETCD_DEBUG: "1" },
  { ETCD_BACKUP_INTERVAL: "1h", ETCD_BACKUP_RETENTION: "7", ETCD_CONSOLE: "false", ETCD_WAL_DIR: "" },
  // etcd refuses these.
  { ETCD_NAME: "also-a-flag" },
  { ETCD_MAX_WALS: "many" },
];

export const configForms: Case = {
  name: "config_forms",
  about: "configuration files and variables start a member, or do not, as in etcd",
  release: "it starts seventy servers; unit tests cover the same forms",
  async run(context) {
    return `${await expectAlike("configurations", (kind) => configOutcomes(context, kind))} forms`;
  },
};

async function configOutcomes(context: Context, kind: ServerKind): Promise<Outcomes> {
  const outcomes = new Map<string, string>();
  const { flags, client, peer } = memberFlags(context);
  const record = async (form: string, args: readonly string[], environment?: Record<string, string>): Promise<void> => {
    const member = new Program(context, [...commandOf(context, kind), ...args], environment);
    outcomes.set(form, await member.serves() ? `serves from ${readdirSync(member.directory)}` : "refuses");
    await member.stop();
  };
  const path = join(context.directory, `${kind}.yml`);
  for (const text of FILES) {
    writeFileSync(
      path,
      `name: m\nunsafe-no-fsync: true\nlisten-client-urls: ${client}\nadvertise-client-urls: ${client}\n` +
        `listen-peer-urls: ${peer}\ninitial-advertise-peer-urls: ${peer}\ninitial-cluster: m=${peer}\n${text}\n`,
    );
    await record(JSON.stringify(text), ["--config-file", path]);
  }
  for (const environment of ENVIRONMENTS) await record(JSON.stringify(environment), flags, environment);
  return outcomes;
}

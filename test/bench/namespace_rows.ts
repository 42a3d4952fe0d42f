/** The rows of namespaces: what a flooding tenant costs its neighbor, and what many namespaces cost. etcd has none. */
import { join } from "node:path";
import { prefixEnd, utf8 } from "../../src/base/bytes.ts";
import { Auth, KV, Namespaces } from "../../src/client/messages/mod.ts";
import { type Client, connect } from "../../src/client/mod.ts";
import { until } from "../harness/until.ts";
import { SETTLING } from "../interop/cluster/cluster.ts";
import type { Server } from "../interop/process.ts";
import { serverTlsFlags, writeCertificates } from "../interop/cluster/certificates.ts";
import { bound, type FigureDefinition, type Group, latency, type Row, type Scale, throughput } from "./definitions.ts";
import { type Figures, load, withCpu } from "./measure.ts";

const relative = (title: string, bar?: FigureDefinition["bar"]): FigureDefinition => ({
  title,
  unit: "x",
  digits: 3,
  ...bar && { bar },
});

export const NAMESPACE_ROWS: Row[] = [{
  name: "namespace-flood",
  title: "500 puts/s in one namespace while another has 100 clients putting and one listing 100 MB",
  figures: {
    quiet: latency("p99 without them"),
    p99: latency("p99 with them"),
    times: { title: "times as long", unit: "", digits: 1, bar: bound(3) },
    puts: { ...throughput(), title: "puts of the flood" },
    lists: { title: "lists of the flood", unit: "/s", digits: 1 },
  },
}, {
  name: "namespace-many",
  title: "100 clients in 1,000 namespaces, relative to the same keys without namespaces",
  figures: {
    put: relative("put throughput", { kind: "value", least: 0.97 }),
    get: relative("get throughput", { kind: "value", least: 0.97 }),
    putMain: relative("main thread per put"),
    getMain: relative("main thread per get"),
  },
}, {
  name: "namespace-tenants",
  title: "200 tenants with mTLS; five flood, rewrite one key, leak leases, leak watchers and list in a loop",
  isOptIn: true,
  figures: {
    failed: { title: "failed requests of the others", unit: "", digits: 0, bar: bound(0), isWorst: true },
    quiet: latency("their p99 without the five"),
    p99: latency("their p99 with the five"),
    times: { title: "times as long", unit: "", digits: 1, bar: bound(3) },
    served: { ...throughput(), title: "requests of the five that succeed" },
    refused: { ...throughput(), title: "requests of the five that are refused" },
  },
}];

const TENANT_NAMES = Array.from({ length: 200 }, (_, number) => `tenant-${number}`);
const BAD_TENANT_COUNT = 5;
/** Kubernetes' interval: each compaction discards what is older than the one before it. */
const COMPACTION_SECONDS = 300;

export const NAMESPACE_GROUPS: Group[] = [
  { rows: ["namespace-flood"], once: false, isOursAlone: true, run: flood },
  { rows: ["namespace-many"], once: false, isOursAlone: true, run: many },
  {
    rows: ["namespace-tenants"],
    once: true,
    isOursAlone: true,
    async flags(directory, port) {
      await writeCertificates(directory, TENANT_NAMES);
      const urls = `http://127.0.0.1:${port},https://127.0.0.1:${port + 2}`;
      return ["--listen-client-urls", urls, ...serverTlsFlags(directory)];
    },
    run: tenants,
  },
];

const CLIENTS = ["--clients", "100", "--conns", "10"];
const LARGE_VALUE_SIZE = 100_000;
/** The flood begins this long before the measurement, and ends this long after it. */
const MARGIN_SECONDS = 1;

/** Both tenants call from one address and without a user, so only their namespaces tell them apart. */
async function flood(server: Server, scale: Scale): Promise<Record<string, Figures>> {
  using etcd = connect(server.url);
  await define(etcd, ["/noisy/", "/quiet/"]);
  const count = String(scale.largeRangeMegabytes * 1e6 / LARGE_VALUE_SIZE);
  const large = ["--prefix", "/noisy/large/", "--key-space-size", count, "--clients", "1", "--conns", "1"];
  await load(server, "put", [...large, "--keys", "sequential", "--total", count, "--val-size", `${LARGE_VALUE_SIZE}`]);
  const noisy = ["--prefix", "/noisy/small/", ...CLIENTS];
  await load(server, "put", [...noisy, "--total", String(scale.warmUpTotal)]);
  const steady = async () => {
    const args = ["--prefix", "/quiet/", "--rate", "500", "--duration", `${scale.largeRangeSeconds}s`];
    return (await load(server, "put", [...args, "--clients", "20", "--conns", "1"])).p99Ms;
  };
  // Loading leaves a checkpoint to be written, which would inflate the baseline and so flatter the ratio.
  await steady();
  const quiet = await steady();
  const duration = ["--duration", `${scale.largeRangeSeconds + 2 * MARGIN_SECONDS}s`];
  const [puts, lists, p99] = await Promise.all([
    load(server, "put", [...noisy, ...duration]),
    load(server, "list", [...large, ...duration]),
    new Promise((resolve) => setTimeout(resolve, MARGIN_SECONDS * 1000)).then(steady),
  ]);
  return { "namespace-flood": { quiet, p99, times: p99 / quiet, puts: puts.perSecond, lists: lists.perSecond } };
}

/**
 * The only limit is that on live bytes, so the five are held back by their fair shares alone. KEELSON_MISBEHAVIORS selects
 * some of them: "flood,rewrite,leases,watchers,list".
 */
async function tenants(server: Server, { tenantSeconds: seconds }: Scale): Promise<Record<string, Figures>> {
  await addTenants(server);
  using root = connect(server.url, { user: "root", password: "root" });
  const target = { endpoint: `127.0.0.1:${Number(server.endpoint.split(":")[1]) + 2}` };
  const run = (command: string, seconds: number, ...args: string[]) =>
    load(target, command, ["--certificates", join(server.dataDirectory, ".."), "--duration", `${seconds}s`, ...args]);
  const good = (seconds: number) =>
    run("tenants", seconds, "--first", `${BAD_TENANT_COUNT}`, "--tenants", `${TENANT_NAMES.length - BAD_TENANT_COUNT}`);
  await good(Math.min(seconds, 10));
  const quiet = await good(Math.min(seconds, 60));
  let revision = await root.put("marker", "");
  const compactions = setInterval(async () => {
    await root.call(KV.compact, { revision: BigInt(revision) });
    revision = await root.put("marker", "");
  }, COMPACTION_SECONDS * 1000);
  const [others, five] = await Promise.all([
    good(seconds),
    run("bad-tenants", seconds + 2 * MARGIN_SECONDS, "--only", process.env.KEELSON_MISBEHAVIORS ?? ""),
  ]).finally(() => clearInterval(compactions));
  const failed = (quiet.extra ?? 0) + (others.extra ?? 0);
  if (failed > 0) console.error(`the first failure: ${quiet.firstError ?? others.firstError}`);
  const [served, refused] = [five.count, five.extra ?? 0].map((count) => count / five.seconds);
  const times = others.p99Ms / quiet.p99Ms;
  return { "namespace-tenants": { failed, quiet: quiet.p99Ms, p99: others.p99Ms, times, served, refused } };
}

async function addTenants(server: Server): Promise<void> {
  using etcd = connect(server.url);
  await etcd.call(Namespaces.create, {
    name: utf8("tenants"),
    prefix: utf8("/"),
    each: true,
    limits: { bytes: 8_000_000n },
  });
  await Promise.all(TENANT_NAMES.map(async (name) => {
    const key = utf8(`/${name}/`);
    await etcd.call(Auth.userAdd, { name, options: { no_password: true } });
    await etcd.call(Auth.roleAdd, { name });
    await etcd.call(Auth.roleGrantPermission, { name, perm: { permType: 2, key, range_end: prefixEnd(key) } });
    await etcd.call(Auth.userGrantRole, { user: name, role: name });
  }));
  await etcd.call(Auth.userAdd, { name: "root", password: "root" });
  await etcd.call(Auth.userGrantRole, { user: "root", role: "root" });
  await etcd.call(Auth.enable, {});
}

const NAMESPACE_COUNT = 1000;
const KEYS_PER_NAMESPACE = 10;
/** Whether each measurement has namespaces. The order is symmetric, so that the growing history slows both alike. */
const ORDER = [false, true, true, false, true, false, false, true];

async function many(server: Server, scale: Scale): Promise<Record<string, Figures>> {
  using etcd = connect(server.url);
  const prefixes = Array.from({ length: NAMESPACE_COUNT }, (_, at) => `/tenants/${String(at).padStart(4, "0")}/`);
  const shape = [
    "--prefix",
    "/tenants/",
    "--tenants",
    `${NAMESPACE_COUNT}`,
    "--key-space-size",
    `${KEYS_PER_NAMESPACE}`,
  ];
  const total = scale.putTotal / 4;
  const measure = (command: string) =>
    withCpu(server, total, async () => {
      const { seconds } = await load(server, command, [...CLIENTS, ...shape, "--total", String(total)]);
      return { seconds };
    });
  // The warm-up has namespaces, so that their code is compiled too.
  let isDefined = true;
  await define(etcd, prefixes);
  await measure("put");
  await measure("get");
  const sums = {
    with: { put: 0, get: 0, putMain: 0, getMain: 0 },
    without: { put: 0, get: 0, putMain: 0, getMain: 0 },
  };
  for (const hasNamespaces of ORDER) {
    if (hasNamespaces && !isDefined) await define(etcd, prefixes);
    if (!hasNamespaces && isDefined) await etcd.deleteAll(DEFINITIONS);
    isDefined = hasNamespaces;
    const sum = hasNamespaces ? sums.with : sums.without;
    for (const command of ["put", "get"] as const) {
      const { seconds, main } = await measure(command);
      sum[command] += seconds!;
      sum[`${command}Main`] += main!;
    }
  }
  return {
    "namespace-many": {
      put: sums.without.put / sums.with.put,
      get: sums.without.get / sums.with.get,
      putMain: sums.with.putMain / sums.without.putMain,
      getMain: sums.with.getMain / sums.without.getMain,
    },
  };
}

const DEFINITIONS = "__keelson/namespaces/";
const DEFINITIONS_PER_TXN = 100;

/** Writes the definitions in their stored form, since Create takes one commit each. Every limit is checked, none reached. */
async function define(etcd: Client, prefixes: readonly string[]): Promise<void> {
  const limits = { bytes: 2 ** 30, keys: 1_000_000, requests_per_second: 10_000_000 };
  const puts = prefixes.map((prefix) => ({
    request_put: { key: utf8(DEFINITIONS + prefix), value: utf8(JSON.stringify({ prefix, ...limits })) },
  }));
  while (puts.length > 0) await etcd.call(KV.txn, { success: puts.splice(0, DEFINITIONS_PER_TXN) });
  await until(
    async () => {
      const { namespaces } = await etcd.call(Namespaces.list, {});
      return namespaces.filter(({ is_counting }) => !is_counting).length === prefixes.length;
    },
    "all namespaces are in effect and counted",
    SETTLING,
  );
}

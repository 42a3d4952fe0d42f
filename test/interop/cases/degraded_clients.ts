/**
 * Real clients with their defaults, while their member is exhausted, too slow or in quarantine. They have all endpoints,
 * or the one URL of a load balancer. The clients of all load balancers share one event.
 *
 * Each library has a small application without retries. It holds a lease that it renews at the first member, and makes
 * one write every 100 ms, with a deadline of 20 s. Commands pause for 250 ms, and keep their default of 5 s.
 * It prints these lines:
 *
 *   lease ID            once, before the first write
 *   served MS           a write has succeeded at this time of the wall clock
 *   failed MS ERROR     a write has failed
 *   lost                the library has given up the lease
 *
 * The cases `degraded_clients_*` run etcd's Go client, jetcd, grpcio, Node's `etcd3`, the DCS class of the current and
 * of Debian's Patroni, and our own clients and commands. The first member, a follower, is `full`, too `slow` or in
 * `quarantine` for 15 s; in `full_alone`, grpcio is the only writer. Each client must keep its lease, and its failures
 * and waits must end within 5 s of the first. In the `balanced` cases, these clients and etcd3gw have one URL. They run
 * behind HAProxy with checks, nginx without, and Caddy, all during the same fault. The `tls` cases use mTLS. The `etcd`
 * cases only report what the same clients see with etcd.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { streamModule } from "../../browser/balancers/balancers.ts";
import { blocksOf } from "../../docs/page.ts";
import { delay, until } from "../../harness/until.ts";
import { execute } from "../../processes/execute.ts";
import type { Process } from "../../processes/process.ts";
import { filesFromDebian, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { TooSlow } from "../../runner/starvation.ts";
import { BALANCERS, startBalancer } from "../cluster/balancers.ts";
import { writeCertificates } from "../cluster/certificates.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import { MACHINES, Machines } from "../cluster/machines.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { javaProgram } from "../java.ts";
import { PYTHON_CLIENTS, pythonWith } from "../python.ts";
import { HAPROXY, NGINX, nginxArguments } from "../reverse_proxies.ts";
import { goProgram, INTEROP_DIRECTORY, programPath } from "../tools.ts";
import { CLIENT_DIRECTORY, NODE_ETCD3 } from "./node_client.ts";

const JETCD = javaProgram("jetcd", "Leaseholder.java");
const PATRONI = pythonWith("patroni", "patroni[etcd3,psycopg2-binary]==4.1.6");
const debianPackages = () => join(filesFromDebian("patroni"), "usr/lib/python3/dist-packages");

const OUTAGE_MS_MAX = 5000;
/** A longer time between two successful writes counts as an outage, even if none has failed. */
const GAP_MS_MAX = 1000;
const TTL_SECONDS = 10;
/** The member stays impaired for longer than the TTL, and than the first few attempts of a client to reconnect. */
const IMPAIRED_SECONDS = 15;
const LARGE_VALUE = randomBytes(500_000).toString("hex");

interface Scene {
  readonly cluster: Cluster;
  readonly machines: Machines;
  readonly impaired: Member;
  readonly leader: Member;
}

interface Impairment {
  readonly about: string;
  /** Whether etcd has such a state too. */
  readonly hasEtcd?: boolean;
  /** The only library that runs. Default: all do. */
  readonly only?: string;
  /** Only Keelson gets these. */
  readonly flags?: readonly string[];
  /** It runs while the member is stopped, before the clients connect. */
  alterData?(scene: Scene): Promise<void>;
  /** Calls `during` once the member is impaired, and keeps it so meanwhile. */
  cause<T>(scene: Scene, during: () => Promise<T>): Promise<T>;
}

const FULL: Impairment = {
  about: "has a full disk",
  hasEtcd: true,
  async cause(scene, during) {
    const { impaired } = scene;
    await fillDisk(scene);
    // etcd exits once it has used the space that it had allocated before.
    await putUntil(scene, () => impaired.kind === "etcd" ? !impaired.isRunning : fails(impaired, "capacity"));
    return await during();
  },
};

/** No put reaches the exhausted member from its leader, so the member misses no entry. */
const FULL_ALONE: Impairment = {
  about: "has a full disk, and no other client writes",
  only: "grpcio",
  async cause(scene, during) {
    const { impaired, leader } = scene;
    // A disk is full only if the database could not be rewritten on it.
    for (let i = 0; i < 5; i++) await leader.put("large", LARGE_VALUE);
    await scene.cluster.caughtUp(impaired);
    await fillDisk(scene);
    const isFull = async () => /DISK_FULL|FALLING_BEHIND/.test(await impaired.page("/readyz/capacity?format=json"));
    await until(isFull, `${impaired} is full`, SETTLING);
    return await during();
  },
};

const SLOW: Impairment = {
  about: "cannot follow because its disk stalls",
  hasEtcd: true,
  // The memory limit for unwritten entries grows with this cache. It is then 128 MiB on every machine.
  flags: ["--value-cache-bytes=64MiB"],
  cause: (scene, during) =>
    scene.machines.diskOf(scene.impaired).frozen(async () => {
      // etcd cannot follow from the first entry on. Keelson can until the unwritten entries reach their memory limit.
      await putUntil(scene, () => scene.impaired.kind === "etcd" || fails(scene.impaired, "disk_speed"));
      return await during();
    }),
};

const QUARANTINE: Impairment = {
  about: "is in quarantine",
  flags: ["--self-repair=false", "--compact-hash-check-time=1s"],
  async alterData({ impaired, machines }) {
    await machines.diskOf(impaired).run([programPath("spoil"), join(impaired.dataDirectory, "member", "snap", "db")]);
  },
  async cause({ cluster, impaired, leader }, during) {
    // The members compare their hashes after a compaction.
    await leader.call("kv/compaction", { revision: (await cluster.status(leader)).header.revision });
    await until(() => fails(impaired, "quarantine"), `${impaired} is in quarantine`, SETTLING);
    return await during();
  },
};

const IMPAIRMENTS = { full: FULL, full_alone: FULL_ALONE, slow: SLOW, quarantine: QUARANTINE };

interface Variant {
  readonly kind: "subject" | "etcd";
  readonly hasTls: boolean;
  readonly isBalanced: boolean;
}

export const degradedClients: Case[] = Object.entries(IMPAIRMENTS).flatMap(([state, impairment]) =>
  (impairment.hasEtcd ? ["subject", "etcd"] as const : ["subject"] as const).flatMap((kind) =>
    (impairment.only ? [false] : [false, true]).flatMap((isBalanced) =>
      [false, true].map((hasTls) => caseOf(state, impairment, { kind, hasTls, isBalanced }))
    )
  )
);

function caseOf(state: string, impairment: Impairment, variant: Variant): Case {
  const { kind, hasTls, isBalanced } = variant;
  const clients = `${impairment.only ?? "each client"}${hasTls ? " with mTLS" : ""}${isBalanced ? " and one URL" : ""}`;
  const words = [state, isBalanced && "balanced", hasTls && "tls", kind === "etcd" && kind];
  return {
    name: `degraded_clients_${words.filter(Boolean).join("_")}`,
    about: kind === "etcd"
      ? "the same fault and clients with etcd, for comparison"
      : `${clients} is served again within 5 s, and keeps its lease, when its member ${impairment.about}`,
    ...kind === "etcd"
      ? { release: "measures etcd" }
      : isBalanced && hasTls !== (state === "full")
      ? { release: "the nightly tier has this state with or without TLS" }
      : {},
    needs: [
      ...[...MACHINES, goProgram("leaseholder"), JETCD, PYTHON_CLIENTS, NODE_ETCD3, PATRONI],
      { provide: () => void debianPackages() },
      ...isBalanced ? Object.values(BALANCERS).map(({ program }) => program) : [],
      ...isBalanced ? [{ provide: streamModule }] : [],
    ],
    isTimed: true,
    async run(context) {
      const outcomes = await measure(context, variant, impairment);
      const table = outcomes.map((outcome) => `\n      ${describe(outcome)}`).join("");
      if (kind === "etcd") return table;
      const longestMs = Math.max(...outcomes.map(({ outageMs }) => outageMs));
      assert(outcomes.every(({ hasLease }) => hasLease), `a lease is lost${table}`);
      assert(longestMs < Infinity, `a client is not served again${table}`);
      if (longestMs <= OUTAGE_MS_MAX) return table;
      throw new TooSlow(`an outage is too long${table}`, longestMs + IMPAIRED_SECONDS * 1000);
    },
  };
}

export const exhaustedBehindGrpcPass: Case = {
  name: "exhausted_behind_grpc_pass",
  about: "with the manual's grpc_pass for a cluster, no put fails while a member is exhausted, and `status` reaches it",
  needs: [...MACHINES, NGINX.program, HAPROXY.program, goProgram("etcdctl")],
  async run(context) {
    const machines = await Machines.create(context, 3);
    const cluster = new Cluster(context, machines.plans, { defaults: { kind: "subject" } });
    const [impaired, leader] = cluster.members;
    await cluster.start();
    await cluster.moveLeader(leader);
    const [haproxy] = await startBalancer(context, "haproxy", { cluster, hasTls: false }, 1);
    const port = context.takePort();
    const page = readFileSync(join(PROJECT_DIRECTORY, "docs/protocols.md"), "utf8");
    const location = blocksOf(page, "nginx").find((block) => block.includes("127.0.0.1:12379"))!;
    const server = `server { listen 127.0.0.1:${port} http2; ${
      location.replace("127.0.0.1:12379", new URL(haproxy).host)
    } }`;
    await context.launch("nginx", [NGINX.program.path, ...nginxArguments(cluster.directory, server)]).listensAt(port);

    await FULL.cause({ cluster, machines, impaired, leader }, async () => {
      const put = () => execute(programPath("etcdctl"), ["put", "key", "value", `--endpoints=127.0.0.1:${port}`]);
      await until(async () => (await put()).code === 0, "HAProxy has noticed", { timeoutMs: OUTAGE_MS_MAX });
      for (const endMs = Date.now() + IMPAIRED_SECONDS * 1000; Date.now() < endMs; await delay(100)) {
        const { code, stderr } = await put();
        assert.equal(code, 0, stderr);
      }
      const { stdout } = await execute(context.settings.subject, ["status", "-w=json", `--endpoints=${impaired.url}`]);
      assert.match(stdout, /FALLING_BEHIND/);
    });
  },
};

interface Outcome {
  readonly library: string;
  /**
   * The time from the last success before the first failure or gap, to the first success after the last. It may be
   * Infinity.
   */
  readonly outageMs: number;
  readonly callCount: number;
  readonly errors: readonly string[];
  readonly hasLease: boolean;
}

async function measure(
  context: Context,
  { kind, hasTls, isBalanced }: Variant,
  impairment: Impairment,
): Promise<Outcome[]> {
  const machines = await Machines.create(context, 3);
  const cluster = new Cluster(context, machines.plans, {
    defaults: { kind },
    flags: kind === "etcd" ? [] : impairment.flags,
    tls: hasTls ? "mutual" : undefined,
  });
  const [impaired, leader] = cluster.members;
  const scene = { cluster, machines, impaired, leader };
  const urlOf = (member: Member) => hasTls ? member.secureUrl : member.url;
  if (hasTls) await writeCertificates(cluster.directory, [], cluster.members.map(({ host }) => host));
  // Patroni takes its endpoints from the list of members, which would otherwise also have the cleartext ports.
  const start = (member: Member) => (member.spawn("--advertise-client-urls", urlOf(member)), member.ready());
  await Promise.all(cluster.members.map(start));
  if (impairment.alterData !== undefined) {
    await impaired.put("key", "value");
    await impaired.stop("SIGTERM");
    await impairment.alterData(scene);
    await start(impaired);
  }
  await cluster.moveLeader(leader);

  const args = [await cluster.idOf(impaired), `${TTL_SECONDS}`, cluster.directory];
  const applications: Process[] = [];
  const clients = Object.entries(commands(context, kind, isBalanced))
    .filter(([name]) => name === (impairment.only ?? name));
  // Without TLS, etcd serves /readyz only over HTTP/1.1, and Caddy checks with the protocol that it forwards.
  const balancers = (["haproxy", "nginx", "caddy"] as const).filter((name) =>
    name !== "caddy" || kind !== "etcd" || hasTls
  );
  for (const balancer of isBalanced ? balancers : [undefined]) {
    const urls = balancer && await startBalancer(context, balancer, { cluster, hasTls }, clients.length);
    const launched = clients.map(([name, command], i) =>
      context.launch(balancer ? `${balancer}-${name}` : name, [
        ...command,
        urls?.[i] ?? cluster.members.map(urlOf).join(),
        ...args,
      ])
    );
    for (const application of launched) await application.logs("served", { timeoutMs: SETTLING.timeoutMs });
    applications.push(...launched);
  }
  const startMs = Date.now();
  return await impairment.cause(scene, async () => {
    await delay(IMPAIRED_SECONDS * 1000);
    return await Promise.all(applications.map((application) => outcomeOf(application, leader, startMs)));
  });
}

function commands(context: Context, kind: Variant["kind"], isBalanced: boolean): Record<string, readonly string[]> {
  const own = join(INTEROP_DIRECTORY, "clients", "keelson", "leaseholder");
  const python = (name: string) => join(INTEROP_DIRECTORY, "clients", "python", `${name}_leaseholder.py`);
  return {
    go: [programPath("leaseholder")],
    jetcd: JETCD.command,
    grpcio: [PYTHON_CLIENTS.path, python("grpc")],
    etcd3: ["node", join(CLIENT_DIRECTORY, "leaseholder.mjs")],
    patroni: [PATRONI.path, python("patroni")],
    debian_patroni: ["env", `PYTHONPATH=${debianPackages()}`, "/usr/bin/python3", python("patroni")],
    // It takes only one URL.
    ...isBalanced && { etcd3gw: [PYTHON_CLIENTS.path, python("gateway")] },
    keelson_grpc: [process.execPath, `${own}.ts`, "grpc"],
    keelson_reads: [process.execPath, `${own}.ts`, "reads"],
    // etcd does not serve Connect.
    ...kind === "subject" && { keelson_fetch: [process.execPath, `${own}.ts`, "fetch"] },
    commands: ["bash", `${own}.sh`, context.settings.subject],
  };
}

async function outcomeOf(application: Process, leader: Member, startMs: number): Promise<Outcome> {
  const lines = application.logLines();
  const endMs = Date.now();
  const errors: string[] = [];
  // Each command starts a process and connects, and a load balancer without checks may offer it the member every time.
  const gapMsMax = `${application}`.endsWith("commands") ? OUTAGE_MS_MAX : GAP_MS_MAX;
  let servedMs = startMs;
  let hasFailed = false;
  let fromMs: number | undefined;
  let outageMs = 0;
  let callCount = 0;
  for (const line of lines) {
    const [, result, time, error] = /^(served|failed) (\d+) ?(.*)/.exec(line) ?? [];
    const atMs = Number(time);
    if (result === undefined || atMs < startMs) continue;
    callCount++;
    if (result === "failed") errors.push(error);
    else {
      if (hasFailed || atMs - servedMs > gapMsMax) outageMs = atMs - (fromMs ??= servedMs);
      servedMs = atMs;
    }
    hasFailed = result === "failed";
  }
  // A client that still calls the member has a part of its calls fail or wait until the end.
  if (endMs - servedMs > gapMsMax || (fromMs !== undefined && endMs - fromMs - outageMs < OUTAGE_MS_MAX)) {
    outageMs = Infinity;
  }

  const ID = lines.find((line) => /^lease \d+$/.test(line))!.split(" ")[1];
  const { TTL = 0, grantedTTL = 0 } = await leader.call<Record<string, string>>("lease/timetolive", { ID });
  // Patroni's TTL is longer than the impairment, so its lease must also have been renewed meanwhile.
  const hasLease = Number(TTL) > Math.max(0, Number(grantedTTL) - IMPAIRED_SECONDS) && !lines.includes("lost");
  return { library: `${application}`, outageMs, callCount, errors, hasLease };
}

function describe({ library, outageMs, callCount, errors, hasLease }: Outcome): string {
  const outage = outageMs === Infinity ? "disturbed until the end" : `outage of ${(outageMs / 1000).toFixed(1)} s`;
  const last = errors.length === 0 ? "" : ` (${errors.at(-1)!.slice(0, 150)})`;
  return `${library}: ${outage}, lease ${hasLease ? "kept" : "lost"}, ${errors.length} of ${callCount} failed${last}`;
}

async function fillDisk({ machines, impaired }: Scene): Promise<void> {
  const disk = machines.diskOf(impaired);
  // Most of the space is allocated without writing it, which would take long.
  const allocate = 'fallocate -l $(($(stat -f -c "%f * %S" "$0") - (32 << 20))) "$0/ballast"';
  await disk.run(["sh", "-c", allocate, disk.path]);
  await disk.fillUp(2 ** 20);
}

/** Writes up to 10 MB a second. */
async function putUntil({ impaired, leader }: Scene, isImpaired: () => boolean | Promise<boolean>): Promise<void> {
  const putAndCheck = () => leader.put("large", LARGE_VALUE).then(isImpaired);
  await until(putAndCheck, `${impaired} is impaired`, { timeoutMs: SETTLING.timeoutMs, pollMs: 100 });
}

async function fails(member: Member, check: string): Promise<boolean> {
  return (await member.page(`/readyz/${check}`)).includes(`[-]${check} failed`);
}

/**
 * Real client libraries, with all endpoints and their defaults, while their member is full, too slow or in quarantine.
 *
 * Each library has a small application without retries. It holds a lease that it renews at the first member, and makes
 * one write every 100 ms, with a deadline of 20 s. It prints these lines:
 *
 *   lease ID            once, before the first write
 *   served MS           a write has succeeded at this time of the wall clock
 *   failed MS ERROR     a write has failed
 *   lost                the library has given up the lease
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import type { Process } from "../../processes/process.ts";
import { TooSlow } from "../../runner/starvation.ts";
import { writeCertificates } from "../cluster/certificates.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import { MACHINES, Machines } from "../cluster/machines.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { javaProgram } from "../java.ts";
import { PYTHON_CLIENTS, pythonWith } from "../python.ts";
import { goProgram, INTEROP_DIRECTORY, programPath } from "../tools.ts";
import { CLIENT_DIRECTORY, NODE_ETCD3 } from "./node_client.ts";

const JETCD = javaProgram("jetcd", "Leaseholder.java");
const PATRONI = pythonWith("patroni", "patroni[etcd3,psycopg2-binary]==4.1.6");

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

/** No put reaches the full member from its leader, so the member misses no entry. */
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

export const degradedClients: Case[] = Object.entries(IMPAIRMENTS).flatMap(([state, impairment]) =>
  (impairment.hasEtcd ? ["subject", "etcd"] as const : ["subject"] as const).flatMap((kind) =>
    [false, true].map((hasTls) => caseOf(state, impairment, kind, hasTls))
  )
);

function caseOf(state: string, impairment: Impairment, kind: "subject" | "etcd", hasTls: boolean): Case {
  const clients = `${impairment.only ?? "each of five libraries"}${hasTls ? " with mTLS" : ""}`;
  return {
    name: `degraded_clients_${state}${hasTls ? "_tls" : ""}${kind === "etcd" ? "_etcd" : ""}`,
    about: kind === "etcd"
      ? "the same fault and clients with etcd, for comparison"
      : `${clients} is served again within 5 s, and keeps its lease, when its member ${impairment.about}`,
    ...kind === "etcd" ? { release: "measures etcd" } : { nightly: "needs outside clients, and waits for a TTL" },
    needs: [...MACHINES, goProgram("leaseholder"), JETCD, PYTHON_CLIENTS, NODE_ETCD3, PATRONI],
    isTimed: true,
    async run(context) {
      const outcomes = await measure(context, kind, hasTls, impairment);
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

interface Outcome {
  readonly library: string;
  /** From the last success before the first failure or gap, to the first success after the last. It may be Infinity. */
  readonly outageMs: number;
  readonly callCount: number;
  readonly errors: readonly string[];
  readonly hasLease: boolean;
}

async function measure(
  context: Context,
  kind: "subject" | "etcd",
  hasTls: boolean,
  impairment: Impairment,
): Promise<Outcome[]> {
  const machines = await Machines.create(context, 3);
  const cluster = new Cluster(context, machines.plans, {
    defaults: { kind },
    flags: kind === "etcd" ? [] : impairment.flags,
    tls: hasTls ? "mutual" : undefined,
  });
  const [impaired, leader] = cluster.members, scene = { cluster, machines, impaired, leader };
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

  const args = [cluster.members.map(urlOf).join(), await cluster.idOf(impaired), `${TTL_SECONDS}`, cluster.directory];
  const libraries = Object.entries(commands()).filter(([name]) => name === (impairment.only ?? name));
  const applications = libraries.map(([name, command]) => context.launch(name, [...command, ...args]));
  for (const application of applications) await application.logs("served", { timeoutMs: SETTLING.timeoutMs });
  const startMs = Date.now();
  return await impairment.cause(scene, async () => {
    await delay(IMPAIRED_SECONDS * 1000);
    return await Promise.all(applications.map((application) => outcomeOf(application, leader, startMs)));
  });
}

function commands(): Record<string, readonly string[]> {
  const python = (name: string) => join(INTEROP_DIRECTORY, "clients", "python", `${name}_leaseholder.py`);
  return {
    go: [programPath("leaseholder")],
    jetcd: JETCD.command,
    grpcio: [PYTHON_CLIENTS.path, python("grpc")],
    etcd3: ["node", join(CLIENT_DIRECTORY, "leaseholder.mjs")],
    patroni: [PATRONI.path, python("patroni")],
  };
}

async function outcomeOf(application: Process, leader: Member, startMs: number): Promise<Outcome> {
  const lines = application.logLines(), endMs = Date.now(), errors: string[] = [];
  let servedMs = startMs, hasFailed = false, fromMs: number | undefined, outageMs = 0, callCount = 0;
  for (const line of lines) {
    const [, result, time, error] = /^(served|failed) (\d+) ?(.*)/.exec(line) ?? [], atMs = Number(time);
    if (result === undefined || atMs < startMs) continue;
    callCount++;
    if (result === "failed") errors.push(error);
    else {
      if (hasFailed || atMs - servedMs > GAP_MS_MAX) outageMs = atMs - (fromMs ??= servedMs);
      servedMs = atMs;
    }
    hasFailed = result === "failed";
  }
  // A client that still calls the member has a part of its calls fail or wait until the end.
  if (endMs - servedMs > GAP_MS_MAX || (fromMs !== undefined && endMs - fromMs - outageMs < OUTAGE_MS_MAX)) {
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

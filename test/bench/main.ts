/**
 * `npm run bench`: etcd 3.7.5 and Keelson under the same loads, one after the other on the same disk, in rounds whose order
 * alternates; prints a table of medians and ratios and writes all results as JSON.
 *
 * It has the options of test/runner, where --only names rows, and these:
 *
 *   --smoke                a run that is too short to be quoted
 *   --rounds N             rounds of each group; by default three, or one if it fills a large store
 *   --kubernetes-seconds N length of a Kubernetes profile; below 300, compactions are more frequent than in Kubernetes
 *   --tenant-seconds N     length of the row namespace-tenants
 *   --services N           size of the row fleet-services
 *   --leases N             size of the row fleet-leases
 *   --browsers N           connections of the rows browsers-* and pages-*
 *   --takeover-megabytes N size of the aged file of the rows takeover*
 *   --bulk-keys N          size of the rows bulk*
 *   --alone                measures only Keelson, so there are no ratios
 *   --reference "command"  takes the place of etcd, or of the last release: for example the previous commit's executable
 *
 * fsync is on for both. Needs Go, and Linux for the statistics of processes.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { cpus, release, totalmem } from "node:os";
import { join } from "node:path";
import { readOptions } from "../harness/options.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { Machines } from "../interop/cluster/machines.ts";
import { etcdCommand, Server, type ServerKind } from "../interop/process.ts";
import { ETCD_TOOLS, goProgram } from "../interop/tools.ts";
import { type Assignment, CACHE_ROOT, COMMON_OPTIONS, runSuite } from "../runner/mod.ts";
import { type Figures, printProgress } from "./measure.ts";
import { MEMORY_CGROUP, MemoryCgroup } from "./memory_cgroup.ts";
import { placeCluster } from "./cluster.ts";
import { type ClusterGroup, FULL, type Group, type Scale, SMOKE } from "./definitions.ts";
import { GROUPS, ROWS } from "./rows.ts";
import { type Measured, printTable } from "./table.ts";

const OUTPUT_DIRECTORY = join(CACHE_ROOT, "bench");
const GROUP_TIMEOUT_MS = 4 * 3_600_000;
/** A restart with gigabytes of data takes minutes. */
const READY_TIMEOUT_MS = 600_000;

/** What one round measured on one server. */
interface Round {
  readonly kind: ServerKind;
  readonly figures: Record<string, Figures>;
}

const flags = readOptions({
  ...COMMON_OPTIONS,
  smoke: { type: "boolean", default: false },
  alone: { type: "boolean", default: false },
  rounds: { type: "string" },
  "kubernetes-seconds": { type: "string" },
  "tenant-seconds": { type: "string" },
  services: { type: "string" },
  leases: { type: "string" },
  browsers: { type: "string" },
  "takeover-megabytes": { type: "string" },
  "bulk-keys": { type: "string" },
  reference: { type: "string" },
});
const scale: Scale = {
  ...(flags.smoke ? SMOKE : FULL),
  ...(flags.rounds && { rounds: positive("rounds") }),
  ...(flags["kubernetes-seconds"] && { kubernetesSeconds: positive("kubernetes-seconds") }),
  ...(flags["tenant-seconds"] && { tenantSeconds: positive("tenant-seconds") }),
  ...(flags.browsers && { browsers: positive("browsers"), pages: positive("browsers") }),
  ...(flags["takeover-megabytes"] && { takeoverMegabytes: positive("takeover-megabytes") }),
  ...(flags["bulk-keys"] && { bulkKeys: positive("bulk-keys") }),
  ...(flags.services && { services: positive("services") }),
  ...(flags.leases && { leases: positive("leases") }),
};
const wanted = (row: string) =>
  flags.only?.split(",").some((name) => new Bun.Glob(name).match(row)) ??
    !ROWS.some(({ name, isOptIn }) => name === row && isOptIn);

let missesRequiredBar = false;
const exitCode = await runSuite({
  cases: GROUPS.filter(({ rows }) => flags.list || flags.only !== undefined || rows.some(wanted)).map((group) => ({
    name: group.rows[0],
    aliases: group.rows,
    about: `rows: ${group.rows.join(", ")}`,
    release: "needs a quiet machine",
    needs: [
      ...group.needs?.map(goProgram) ?? [],
      ..."memoryLimit" in group ? [MEMORY_CGROUP] : [],
      ..."requirements" in group ? group.requirements! : [],
    ],
    isTimed: true,
    timeoutMs: GROUP_TIMEOUT_MS,
    group,
  })),
  flags,
  port: 21400,
  needs: [ETCD_TOOLS],
  run: ({ group }, assignment) => runGroup(group, assignment),
  finish,
});
process.exitCode = exitCode || Number(missesRequiredBar);

function positive(option: keyof typeof flags): number {
  const number = Number(flags[option]);
  if (!Number.isInteger(number) || number < 1) {
    throw new Error(`--${option} ${flags[option]} is not a positive integer`);
  }
  return number;
}

/** Each group runs in its own process, and appends its rounds to this file of the runner's process. */
function roundsPath(runnerId: number): string {
  return join(OUTPUT_DIRECTORY, `rounds-${runnerId}.jsonl`);
}

function finish(subject: string): void {
  const rounds = roundsPath(process.pid);
  if (!existsSync(rounds)) return;
  const measured: Measured = { etcd: {}, subject: {} };
  for (const line of readFileSync(rounds, "utf8").trimEnd().split("\n")) {
    // JSON writes NaN as null, which would count as 0.
    const { kind, figures }: Round = JSON.parse(line, (_, value) => value ?? NaN);
    for (const [row, values] of Object.entries(figures)) {
      if (wanted(row)) (measured[kind][row] ??= []).push(values);
    }
  }
  rmSync(rounds);
  const missed = printTable(measured, scale, wanted, flags.reference === undefined ? "etcd" : "reference");
  missesRequiredBar = !flags.smoke && missed.some(({ isRequired }) => isRequired);
  const path = join(OUTPUT_DIRECTORY, `${new Date().toISOString().replaceAll(":", "-")}.json`);
  const results = { machine: machine(), subject, reference: flags.reference, smoke: flags.smoke, scale, measured };
  writeFileSync(path, JSON.stringify(results, undefined, 2));
  console.log(`all results: ${path}`);
  if (flags.smoke) console.log("a smoke run is too short to be quoted, and its store too small for the bars on pages");
}

/** Describes the machine, without which the results cannot be interpreted. */
function machine() {
  const processors = cpus();
  return { processor: processors[0]?.model, count: processors.length, memory: totalmem(), kernel: release() };
}

/** Throws if a round failed, after the others: their results are still worth having. */
async function runGroup(group: Group | ClusterGroup, assignment: Assignment): Promise<void> {
  const failures: string[] = [];
  const rounds = "rounds" in group ? group.rounds(scale) : group.once && !flags.rounds ? 1 : scale.rounds;
  for (let round = 0; round < rounds; round++) {
    const order: ServerKind[] = round % 2 === 0 ? ["etcd", "subject"] : ["subject", "etcd"];
    for (const kind of order) {
      if (kind === "etcd" && (flags.alone || "isOursAlone" in group)) continue;
      console.error(`round ${round + 1} of ${rounds}, ${kind}: ${group.rows.filter(wanted).join(", ")}`);
      const startMs = performance.now();
      try {
        const result: Round = { kind, figures: await runAfresh(kind, group, assignment) };
        appendFileSync(roundsPath(process.ppid), `${JSON.stringify(result)}\n`);
        for (const [row, figures] of Object.entries(result.figures)) if (wanted(row)) printProgress(row, figures);
        console.error(`  took ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
      } catch (error) {
        failures.push(`round ${round + 1}, ${kind}: ${error instanceof Error ? error.message : error}`);
        console.error(`  failed: ${failures.at(-1)!.split("\n", 1)[0]}`);
      }
    }
  }
  if (failures.length > 0) throw new Error(failures.join("\n"));
}

/** Runs the group on a new server or cluster with empty directories. */
async function runAfresh(
  kind: ServerKind,
  group: Group | ClusterGroup,
  { subject, port }: Assignment,
): Promise<Round["figures"]> {
  const directory = join(OUTPUT_DIRECTORY, "run");
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const command = kind === "etcd" ? flags.reference ?? etcdCommand() : subject;
  using cgroup = "memoryLimit" in group ? new MemoryCgroup(group.memoryLimit!) : undefined;
  const options = { kind, command: cgroup?.wrap(command, directory) ?? command, directory };
  const words = options.command.split(/\s+/);
  const host = TemporaryHost.at(directory, words, port);
  const machines = "hasMachines" in group ? await Machines.create(host, 3) : undefined;
  const cluster = "runOnCluster" in group
    ? placeCluster(host, { kind, command: words }, { ...group, machines })
    : undefined;
  const servers = cluster ?? new Server({
    ...options,
    clientPort: port,
    peerPort: port + 1,
    readyTimeoutMs: READY_TIMEOUT_MS,
    environment: "environment" in group ? group.environment?.(scale) : {},
    flags: "flags" in group ? await group.flags?.(directory, port) : [],
  });
  try {
    await servers.start();
    if ("runOnCluster" in group) {
      return await group.runOnCluster(cluster!, scale, wanted, { host, machines, reference: flags.reference });
    }
    return await group.run(servers as Server, scale, wanted, flags.reference);
  } catch (error) {
    console.error(servers.logTail());
    if (cgroup?.hasKilled) console.error("the kernel killed the server at its cgroup's memory limit");
    throw error;
  } finally {
    await servers.stop("SIGKILL");
    await host.close();
  }
}

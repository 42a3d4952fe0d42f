/** Drives test/interop/apiserver, which sends what kube-apiserver sends, and measures the servers meanwhile. */
import { statfsSync } from "node:fs";
import { totalmem } from "node:os";
import { programPath } from "../interop/tools.ts";
import { type ExecuteOptions, executeOrThrow } from "../processes/execute.ts";
import type { MemberProcess } from "../processes/member.ts";
import { cpuMicroseconds, memory, printProgress } from "./measure.ts";

/** A Kubernetes cluster. Each node renews a lease object of 500 B every 10 s, and an event has 2 KB. */
export interface Profile {
  readonly nodes: number;
  readonly pods: number;
  /** Average bytes. */
  readonly podSize: number;
  /** Pod updates and events per second. */
  readonly podRate: number;
  readonly eventRate: number;
  /** The history that the store holds at a compaction. Default: that of two intervals, as in Kubernetes. */
  readonly historySeconds?: number;
}

/** Where the load goes, and the servers that are measured. */
export interface Store {
  readonly servers: readonly MemberProcess[];
  /** --endpoints, and the flags for mTLS. */
  readonly flags: readonly string[];
}

export interface RunOptions {
  /** Default: until `during` has ended. */
  readonly seconds?: number;
  /** The intervals between compactions, and between full lists. Default: there are none. */
  readonly compactionSeconds?: number;
  readonly listSeconds?: number;
  /** The revision of the first compaction. Default: the one at the start. */
  readonly compactTo?: number;
  /** This many writers update pods in a closed loop, instead of at the profile's rate. */
  readonly writers?: number;
  /** Each has a client and a watch per resource type. Default: 3. */
  readonly apiServers?: number;
  /** Runs beside the load, from its start. */
  readonly during?: () => Promise<void>;
}

/** Milliseconds; absent without a sample. */
interface Latencies {
  readonly count: number;
  readonly p50?: number;
  readonly p99?: number;
  readonly max?: number;
}

/** See runResult in run.go. */
export interface RunResult {
  readonly seconds: number;
  readonly podWrites: number;
  readonly writes: Latencies;
  readonly delivery: Latencies;
  readonly consistentLists: Latencies;
  readonly lists: Latencies;
  readonly compactions: Latencies;
  readonly relists: number;
  readonly retries: number;
  /** The CPU time of all servers together, while the load ran. */
  readonly cpuSeconds: number;
  /** The highest anonymous memory of any one server. */
  readonly anonymousMegabytes: number;
}

/** A run that ends with its `during` takes at most this long. */
const DURING_SECONDS_MAX = 600;
/** Time limits allow this much for the lists and checks around a run, and loading at this many bytes per second. */
const OVERHEAD_SECONDS_MAX = 300;
const LOADING_RATE_MIN = 10e6;
const MEMORY_POLL_MS = 250;
/** A server that takes more of the machine's memory fails its row, before the kernel kills some other process. */
const MEMORY_SHARE_MAX = 0.75;
/** Disk space per byte of data: the database file, its rewritten copy and the WAL. */
const DISK_FACTOR = 1.7;

/** The profile with this share of its objects and rates. */
export function scaled(profile: Profile, share: number): Profile {
  const part = (count: number) => Math.ceil(count * share);
  const { nodes, pods, podRate, eventRate } = profile;
  return { ...profile, nodes: part(nodes), pods: part(pods), podRate: part(podRate), eventRate: part(eventRate) };
}

/** Creates the pods and the nodes' leases. */
export async function fill(store: Store, profile: Profile): Promise<void> {
  await write("fill", store, profile, profile.pods * profile.podSize, []);
}

/** Writes the history that this many seconds of the profile leave, as fast as possible. Returns the last revision. */
export function age(store: Store, profile: Profile, seconds: number): Promise<number> {
  return write("age", store, profile, seconds * profile.podRate * profile.podSize, [`--duration=${seconds}s`]);
}

/** Throws unless the disk has space for the profile's pods and this many seconds of their history. */
export function requireSpace({ servers }: Store, { pods, podRate, podSize }: Profile, historySeconds: number): void {
  const needed = (pods + podRate * historySeconds) * podSize * servers.length * DISK_FACTOR;
  const { bavail, bsize } = statfsSync(servers[0]!.dataDirectory);
  if (bavail * bsize < needed) throw new Error(`this row needs ${Math.ceil(needed / 1e9)} GB of free disk space`);
}

async function write(command: string, store: Store, profile: Profile, size: number, flags: string[]): Promise<number> {
  const seconds = size * store.servers.length / LOADING_RATE_MIN;
  const [output, megabytes] = await withMemory(
    store,
    (signal) => apiServer(command, store, profile, flags, seconds, { signal }),
  );
  const result: { seconds: number; revision: number } = JSON.parse(output);
  printProgress(command, { megabytes: size / 1e6, seconds: result.seconds, anonymous: megabytes });
  return result.revision;
}

/** Throws if a write fails for good, or if a watcher misses an event. */
export async function run(store: Store, profile: Profile, options: RunOptions): Promise<RunResult> {
  const { seconds = DURING_SECONDS_MAX, compactionSeconds = 0, listSeconds = 0, writers = 0, during } = options;
  const flags = [
    ...[`--duration=${seconds}s`, `--compaction-interval=${compactionSeconds}s`, `--list-interval=${listSeconds}s`],
    ...[`--compact-to=${options.compactTo ?? 0}`, `--writers=${writers}`, `--api-servers=${options.apiServers ?? 3}`],
  ];
  const cpuSoFar = () => store.servers.reduce((sum, { pid }) => sum + cpuMicroseconds(pid), 0) / 1e6;
  let cpuSeconds = 0;
  let beside: Promise<void> | undefined;
  const onLine = async (line: string): Promise<string | undefined> => {
    if (line === "stopped") cpuSeconds += cpuSoFar();
    if (line !== "running") return undefined;
    cpuSeconds -= cpuSoFar();
    beside = during?.();
    // Its failure is thrown below, when the load has ended.
    await beside?.catch(() => {});
    return options.seconds === undefined ? "stop\n" : undefined;
  };
  const [result, anonymousMegabytes] = await withMemory(
    store,
    // A server that has died has no CPU time to read; the load then fails by itself.
    (signal) =>
      apiServer("run", store, profile, flags, seconds, {
        signal,
        onLine: (line) => onLine(line).catch(() => undefined),
      }),
  );
  await beside;
  return { ...JSON.parse(result), cpuSeconds, anonymousMegabytes };
}

/** Throws unless these members have the same HashKV. */
export async function compareHashes(members: readonly MemberProcess[]): Promise<void> {
  const endpoints = members.map(({ endpoint }) => endpoint).join(",");
  await executeOrThrow(programPath("apiserver"), ["hash", "--endpoints", endpoints], {
    timeoutMs: OVERHEAD_SECONDS_MAX * 1000,
  });
}

/** Returns the last line of its output. `seconds`: how long its work may take. */
async function apiServer(
  command: string,
  store: Store,
  { nodes, pods, podSize, podRate, eventRate }: Profile,
  flags: string[],
  seconds: number,
  options: ExecuteOptions,
): Promise<string> {
  const args = [
    ...[command, ...store.flags, `--nodes=${nodes}`, `--pods=${pods}`, `--pod-size=${podSize}`],
    ...[`--pod-rate=${podRate}`, `--event-rate=${eventRate}`, ...flags],
  ];
  const { stdout } = await executeOrThrow(programPath("apiserver"), args, {
    ...options,
    timeoutMs: (seconds + OVERHEAD_SECONDS_MAX) * 1000,
  });
  return stdout.trimEnd().split("\n").at(-1)!;
}

/** Also returns the most anonymous memory that one server had meanwhile, in MB. */
export async function withMemory<T>(
  { servers }: Store,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<[T, number]> {
  const abort = new AbortController();
  let peak = 0;
  const poll = setInterval(() => {
    const sizes = servers.map(anonymousMegabytes);
    peak = Math.max(peak, ...sizes);
    if (sizes.reduce((sum, size) => sum + size) * 2 ** 20 > MEMORY_SHARE_MAX * totalmem()) abort.abort();
  }, MEMORY_POLL_MS);
  try {
    return [await work(abort.signal), peak];
  } catch (error) {
    throw abort.signal.aborted ? new Error(`out of memory: a server had ${peak.toFixed(0)} MB`) : error;
  } finally {
    clearInterval(poll);
  }
}

/** 0 while a row has the server stopped. */
function anonymousMegabytes(server: MemberProcess): number {
  try {
    return memory(server.pid).anonymousMegabytes || 0;
  } catch {
    return 0;
  }
}

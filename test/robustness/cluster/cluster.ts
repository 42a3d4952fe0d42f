/** The clusters of the robustness cases, and the calls that judge their members. Members are known by their numbers. */
import { Cluster, type ClusterOptions, THREE } from "../../interop/cluster/cluster.ts";
import type { MemberPlan } from "../../interop/cluster/member.ts";
import { bytes, type Client } from "../../processes/client.ts";
import type { Context } from "../context.ts";
import type { Server } from "../server.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";

export const CLUSTER_SIZE = 3;

/** The member that runs another program, if there is one. */
const GUEST = 0;

const POLL_MS = 20;
const PROBE_MS_MAX = 1000;
const CALL_MS_MAX = 30_000;
/**
 * The time for a cluster with a quorum to elect a leader and accept writes. It allows a few elections on a busy
 * machine.
 */
const WORKS_WITHIN_MS = 20_000;
/** Small enough for members that were away to need a snapshot. */
const LOG_FLAGS = ["--snapshot-count=400", "--snapshot-catchup-entries=100"];

/** Three members with a short log, which are not started yet. `plans` adds to the plans of the members with these numbers. */
export function placeThree(
  context: Context,
  { plans = {}, flags = [], ...options }: ClusterOptions & { readonly plans?: Readonly<Record<number, MemberPlan>> } =
    {},
): Cluster {
  const all = THREE.map((plan, i) => ({
    ...plan,
    command: i === GUEST ? context.settings.guest : undefined,
    ...plans[i],
  }));
  return new Cluster(context, all, { ...options, flags: [...LOG_FLAGS, ...flags] });
}

export async function kill({ members }: Cluster, ...numbers: number[]): Promise<void> {
  await Promise.all(numbers.map((number) => members[number].stop("SIGKILL")));
}

export async function leaderNumberOf(cluster: Cluster): Promise<number> {
  return cluster.members.indexOf(await cluster.leader(WORKS_WITHIN_MS));
}

/** Returns once each of these members has had a write acknowledged; throws if that takes too long. */
export async function works({ members }: Cluster, numbers: readonly number[] = [...members.keys()]): Promise<void> {
  const deadlineMs = performance.now() + WORKS_WITHIN_MS;
  for (const member of numbers.map((number) => members[number])) {
    const waiting = { timeoutMs: deadlineMs - performance.now(), pollMs: POLL_MS };
    await member.reaches(() => hasPut(member), "acknowledges a put", waiting);
  }
}

/** Makes one call on a new connection. */
export function withClient<T>(
  server: Server,
  call: (client: Client) => Promise<T>,
  timeoutMs: number = CALL_MS_MAX,
): Promise<T> {
  return server.withClient(call, timeoutMs);
}

/** As `withClient`, for a call that is repeated until it succeeds: it gives up soon. */
export function probe<T>(server: Server, call: (client: Client) => Promise<T>): Promise<T> {
  return withClient(server, call, PROBE_MS_MAX);
}

async function hasPut(server: Server): Promise<boolean> {
  return await probe(server, (client) => client.call(KV.method.put, { key: bytes("/works"), value: bytes("yes") }))
    .then(() => true, () => false);
}

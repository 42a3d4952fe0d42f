/** Three members on a network that a case can disturb. */
import { bytes, type Client } from "../../processes/client.ts";
import { ProcessCluster } from "../../processes/cluster.ts";
import type { End } from "../../processes/process.ts";
import type { Context } from "../context.ts";
import type { Server } from "../server.ts";
import type { ClusterNetwork } from "./network.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance, type StatusResponse } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";

export const CLUSTER_SIZE = 3;

/** The member that runs another program, if there is one. */
const GUEST = 0;

const POLL_MS = 20;
const PROBE_MS_MAX = 1000;
const CALL_MS_MAX = 30_000;
/** For a cluster with a majority to have a leader and take writes: a few elections, on a machine with little time for them. */
const WORKS_WITHIN_MS = 20_000;
/** Small enough for members that were away to need a snapshot. */
const LOG_FLAGS = ["--snapshot-count=400", "--snapshot-catchup-entries=100"];

export interface ClusterOptions {
  /** Below the case's directory, and before the members' numbers. */
  readonly name?: string;
  readonly flags?: readonly string[];
  /** Where a member has its data; what runs before its command, to get there. */
  readonly placeOf?: (member: number) => { dataDirectory: string; wrapper: readonly string[] } | undefined;
}

export class Cluster extends ProcessCluster<Server> {
  readonly network: ClusterNetwork;

  constructor(context: Context, network: ClusterNetwork, options: ClusterOptions = {}) {
    const name = options.name ?? "member";
    const all = Array.from({ length: CLUSTER_SIZE }, (_, i) => i);
    const initialCluster = all.map((i) => `m${i}=${network.peerUrlOf(i)}`).join(",");
    super(all.map((i) =>
      context.server({
        name: `${name}-${i}`,
        command: i === GUEST ? context.settings.guest : undefined,
        wrapper: options.placeOf?.(i)?.wrapper,
        dataDirectory: options.placeOf?.(i)?.dataDirectory,
        flags: [
          ...["--name", `m${i}`, "--initial-cluster", initialCluster, "--initial-cluster-token", name],
          ...["--listen-peer-urls", network.listenPeerUrlOf(i)],
          ...["--initial-advertise-peer-urls", network.peerUrlOf(i)],
          ...LOG_FLAGS,
          ...(options.flags ?? []),
        ],
      })
    ));
    this.network = network;
  }

  async kill(...members: number[]): Promise<End[]> {
    return await Promise.all(members.map((member) => this.members[member]!.stop("SIGKILL")));
  }

  /** The leader's number. */
  async untilLeader(): Promise<number> {
    return this.members.indexOf(await this.leader(WORKS_WITHIN_MS));
  }

  /** Returns once each of these members has had a write acknowledged; throws if that takes too long. */
  async works(members: readonly number[] = [...this.members.keys()]): Promise<void> {
    const deadlineMs = performance.now() + WORKS_WITHIN_MS;
    for (const member of members.map((number) => this.members[number]!)) {
      const waiting = { timeoutMs: deadlineMs - performance.now(), pollMs: POLL_MS };
      await member.reaches(() => hasPut(member), "acknowledges a put", waiting);
    }
  }
}

/** Undefined where none is to be had soon. */
export async function statusOf(server: Server): Promise<StatusResponse | undefined> {
  if (!server.isRunning) return undefined;
  return await probe(server, (client) => client.call(Maintenance.method.status, {})).catch(() => undefined);
}

/** One call on a connection of its own. */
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

/** The benchmark's clusters: three members on this machine, of which a measurement needs to know the leader. */
import { connect, createServer, type Socket } from "node:net";
import { Cluster, type ClusterOptions, THREE } from "../interop/cluster/cluster.ts";
import type { Host } from "../interop/cluster/host.ts";
import type { Machines } from "../interop/cluster/machines.ts";
import type { Member, MemberPlan } from "../interop/cluster/member.ts";
import { etcdCommand } from "../interop/process.ts";
import type { ClusterGroup } from "./definitions.ts";

/**
 * A joining member is ready when it has received the whole state. With a million keys, that takes long on a slow
 * machine.
 */
const READY_TIMEOUT_MS = 300_000;
/** etcd waits for the open streams of each client port one after the other before it exits. */
const STOP_TIMEOUT_MS = 60_000;

interface Placement extends Partial<ClusterGroup>, Pick<ClusterOptions, "filePrefix"> {
  readonly machines?: Machines | undefined;
}

/**
 * Whether this program gets `--listen-client-http-urls` with TLS. On a TLS port that also serves HTTP, etcd passes gRPC
 * through Go's HTTP server, which is slower. That includes the calls of its own gateway.
 */
export function wantsHttpPort(command: string | undefined): boolean {
  return command === etcdCommand();
}

/** The members are not started yet. */
export function placeCluster(
  host: Host,
  defaults: Pick<MemberPlan, "kind" | "command">,
  { isSecure, memberFlags = [], memberWrapper, peerDelayMs, machines, filePrefix }: Placement = {},
): Cluster {
  const wrapper = memberWrapper?.(host.directory);
  const plans = THREE.map((plan, i) => ({
    ...plan,
    ...wrapper && { wrapper },
    ...machines?.plans[i],
    ...peerDelayMs ? behindDelay(host, peerDelayMs) : {},
  }));
  return new Cluster(host, plans, {
    defaults: { ...defaults, readyTimeoutMs: READY_TIMEOUT_MS, stopTimeoutMs: STOP_TIMEOUT_MS },
    filePrefix,
    tls: isSecure ? "mutual" : undefined,
    hasHttpPorts: isSecure && wantsHttpPort(defaults.command?.[0]),
    flags: ["--log-level", "warn", ...memberFlags],
  });
}

/** Throws unless every member responds and names the same leader: a measurement needs a settled cluster. */
export async function agreedLeader(cluster: Cluster): Promise<Member> {
  const statuses = await cluster.etcdctl("endpoint", "status", "-w", "json");
  // Ids have 64 bits, more than a parsed number keeps.
  const ids = [...statuses.matchAll(/"member_id":(\d+)/g)].map((found) => found[1]!);
  const leaders = new Set([...statuses.matchAll(/"leader":(\d+)/g)].map((found) => found[1]!));
  const member = cluster.members[ids.indexOf([...leaders][0] ?? "")];
  if (ids.length !== cluster.members.length || leaders.size !== 1 || member === undefined) {
    throw new Error(`${cluster.members.join(", ")} do not agree on a leader: ${statuses}`);
  }
  return member;
}

/** Starts a proxy that delays each direction of a member's peer port. */
function behindDelay(host: Host, delayMs: number): MemberPlan {
  const proxyPort = host.takePort();
  const memberPort = host.takePort();
  const forward = (from: Socket, to: Socket) =>
    from.on("data", (data) => setTimeout(() => to.write(data), delayMs))
      .on("close", () => setTimeout(() => to.destroy(), delayMs)).on("error", () => {});
  const proxy = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: memberPort, noDelay: true });
    forward(near, far);
    forward(far, near);
  }).listen(proxyPort, "127.0.0.1");
  host.adopt({ stop: async () => void proxy.close(), logTail: () => "" });
  return { peerAddress: `127.0.0.1:${proxyPort}`, listenPeerAddress: `127.0.0.1:${memberPort}` };
}

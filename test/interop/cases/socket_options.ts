import { deepStrictEqual, ok } from "node:assert/strict";
import { join } from "node:path";
import { clientTlsFlags } from "../cluster/certificates.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { ROOT_USER } from "../../runner/mod.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { etcdCommand } from "../process.ts";
import { type SocketOptions, socketsOf } from "../sockets.ts";
import { programPath } from "../tools.ts";

/** Keelson's values of the options that differ from etcd's. */
type Differences = Record<string, number>;

/** Watch events must not wait behind megabytes of another response in the kernel. */
const LITTLE_UNSENT = { TCP_NOTSENT_LOWAT: 256 * 1024 };
/** A leader must soon notice that the receiver of a snapshot has lost power. Peers reconnect by themselves. */
const SHORT_KEEP_ALIVE = { TCP_KEEPIDLE: 10, TCP_KEEPINTVL: 1, TCP_KEEPCNT: 10 };
/** etcd's gateway has Go's default of 15 s. */
const AS_A_MEMBER = { TCP_KEEPIDLE: 30 };

const INTENDED: Record<string, Differences> = {
  "client, listening": LITTLE_UNSENT,
  "client, accepted": LITTLE_UNSENT,
  "peer, listening": {},
  "peer, accepted": SHORT_KEEP_ALIVE,
  "peer, dialed": SHORT_KEEP_ALIVE,
  "gateway, listening": {},
  "gateway, accepted": AS_A_MEMBER,
  // It closes the client's side, so no watch ends silently.
  "gateway, dialed": SHORT_KEEP_ALIVE,
  "grpc-proxy, listening": LITTLE_UNSENT,
  "grpc-proxy, accepted": LITTLE_UNSENT,
  // etcd's probes begin only after the system's default of two hours. Both proxies rely on --dial-keepalive-time.
  "grpc-proxy, dialed": { SO_KEEPALIVE: 0 },
};

export const socketOptions: Case = {
  name: "socket_options",
  about: "listening, accepted and dialed sockets have etcd's options, except for the listed differences",
  needs: [ROOT_USER],
  async run(context) {
    // One more difference: Go listens with Multipath TCP where the kernel has it. Such a socket hides most of its options.
    process.env.GODEBUG = "multipathtcp=0";
    for (const isTls of [false, true]) {
      const { members: [etcd, subject] } = await Cluster.start(
        context,
        ["etcd", "subject"],
        isTls ? { tls: "mutual" } : {},
      );
      await executeOrThrow(programPath("etcdctl"), ["--endpoints", etcd.url, "put", "key", "value"]);
      const [expected, actual] = await Promise.all([
        survey(context, etcd, subject, isTls),
        survey(context, subject, etcd, isTls),
      ]);
      for (const [role, sockets] of Object.entries(actual)) {
        ok(sockets.length > 0 && expected[role].length > 0, `no socket is "${role}"`);
        const differences = differencesOf(busiest(sockets), busiest(expected[role]));
        deepStrictEqual({ role, isTls, differences }, { role, isTls, differences: INTENDED[role] });
      }
      await context.stopServers();
    }
  },
};

/** The sockets of a member and of its program's proxies, by role, while a client watches through each proxy. */
async function survey(
  context: Context,
  member: Member,
  peer: Member,
  isTls: boolean,
): Promise<Record<string, SocketOptions[]>> {
  const program = member.kind === "etcd" ? [etcdCommand()] : context.subject;
  const tls = isTls ? clientTlsFlags(context.directory) : [];
  const launch = (name: string, command: string[]): Process =>
    context.adopt(
      new Process(join(context.directory, `${member.name}-${name}.log`)).launch(command, {
        directory: context.directory,
      }),
    );
  const roles: Record<string, SocketOptions[]> = {};
  const note = (name: string, { pid }: Process, own: string, dialed?: string): void => {
    const sockets = socketsOf(pid);
    const onPort = sockets.filter(({ localPort }) => localPort === portOf(own));
    roles[`${name}, listening`] = onPort.filter(({ remotePort }) => remotePort === undefined);
    roles[`${name}, accepted`] = onPort.filter(({ remotePort }) => remotePort !== undefined);
    if (dialed !== undefined) {
      roles[`${name}, dialed`] = sockets.filter(({ remotePort }) => remotePort === portOf(dialed));
    }
  };
  // The gateway passes TLS through. The gRPC proxy calls the member's cleartext port.
  for (
    const [name, endpoint, clientFlags] of [["gateway", member.secureEndpoint, tls], [
      "grpc-proxy",
      member.url,
      [],
    ]] as const
  ) {
    const address = `127.0.0.1:${context.takePort()}`;
    const advertised = name === "grpc-proxy" ? [`--advertise-client-url=${address}`] : [];
    const flags = [`--listen-addr=${address}`, `--endpoints=${endpoint}`, ...advertised];
    const proxy = launch(name, [...program, name, "start", ...flags]);
    await proxy.reaches(() => socketsOf(proxy.pid).some(({ localPort }) => localPort === portOf(address)), "listens");
    const watch = [programPath("etcdctl"), "--endpoints", address, ...clientFlags, "watch", "key", "--rev=1"];
    await launch(`${name}-watch`, watch).logs("PUT");
    note(name, proxy, address, endpoint);
  }
  note("client", member, member.secureEndpoint);
  note("peer", member, member.peerUrl, peer.peerUrl);
  return roles;
}

/** Returns the busiest socket, because another one may be so new that its options are not set yet. */
function busiest(sockets: readonly SocketOptions[]): SocketOptions {
  return sockets.toSorted((a, b) => b.segmentCount - a.segmentCount)[0];
}

function differencesOf(socket: SocketOptions, ofEtcd: SocketOptions): Differences {
  return Object.fromEntries(Object.entries(socket.options).filter(([name, value]) => value !== ofEtcd.options[name]));
}

function portOf(address: string): number {
  return Number(address.split(":").at(-1));
}

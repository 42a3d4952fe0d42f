/**
 * A crowd of pages arrives within two seconds. Each reads a prefix of 30 KB and then watches it, while a gRPC client puts and adds
 * watchers. The run fails if any of them is refused or reset. etcd serves a range and a watch through its gateway, in one run with
 * TLS and one for all other rows.
 *
 * EventSource is one request on HTTP/1.1. `observe` is a Range with gzip and then a watch, over Connect on one HTTP/2 connection.
 * The Observe RPC is one call on such a connection, without compression, as connect-web makes it.
 * CPU time is that of all the server's threads, from the first connection until the last page has its state.
 */
import { mkdtempSync } from "node:fs";
import { dirname, join } from "node:path";
import { Server } from "../interop/process.ts";
import { programPath } from "../interop/tools.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { writeCertificates } from "../interop/cluster/certificates.ts";
import { wantsHttpPort } from "./cluster.ts";
import { atMost, cpu, type Group, latency, type Row, type Scale } from "./definitions.ts";
import { cpuMicroseconds, type Figures } from "./measure.ts";

const TIMEOUT_MS = 5 * 60_000;
/** etcd begins all handshakes at once, and drops those that take 10 s. On a slow machine that would leave no reference. */
const ETCD_HANDSHAKES_MAX = 300;
const GUEST_ROLE = "public";
const ROOT_PASSWORD = "bench";

interface Load {
  /** The protocol's name in test/interop/browsers/crowd.go. */
  readonly protocol: string;
  readonly frontCount?: number;
  readonly isGuest?: true;
  readonly isTls?: true;
}

const LOADS: Record<string, Load & { readonly title: string }> = {
  "pages-events": { title: "EventSource", protocol: "events" },
  "pages-observe": { title: "observe", protocol: "connect" },
  "pages-rpc": { title: "Observe RPC", protocol: "observe" },
  "pages-tls": { title: "Observe RPC with TLS", protocol: "observe", isTls: true },
  "pages-events-guests": { title: "EventSource, guests", protocol: "events", isGuest: true },
  "pages-observe-guests": { title: "observe, guests", protocol: "connect", isGuest: true },
  "pages-events-fronts": { title: "EventSource, 2 fronts", protocol: "events", frontCount: 2 },
  "pages-observe-fronts": { title: "observe, 2 fronts", protocol: "connect", frontCount: 2 },
};

export const PAGE_ROWS: Row[] = Object.entries(LOADS).map(([name, { title, frontCount, isTls }]) => ({
  name,
  title: `pages at once, ${title}`,
  figures: {
    cpu: { ...cpu(frontCount === undefined ? atMost(isTls ? 1 : 0.5) : undefined), title: "CPU per page" },
    opened: latency("all have the state", atMost(1)),
    otherPut: latency("another put, p99", atMost(1)),
  },
}));

export const PAGE_GROUPS: Group[] = [{
  rows: Object.keys(LOADS),
  once: false,
  needs: ["browsers"],
  async run(first, scale, wanted) {
    await first.stop("SIGKILL");
    const ofEtcd: { tls?: Figures; cleartext?: Figures } = {};
    const figures: Record<string, Figures> = {};
    for (const name of Object.keys(LOADS).filter(wanted)) {
      const { isTls } = LOADS[name];
      figures[name] = first.kind === "etcd"
        ? ofEtcd[isTls ? "tls" : "cleartext"] ??= await measure(first, { protocol: "gateway", isTls }, scale)
        : await measure(first, LOADS[name], scale);
    }
    return figures;
  },
}];

/** Runs the load on a new server in the place of the given one. */
async function measure({ kind, command, port, dataDirectory }: Server, load: Load, scale: Scale): Promise<Figures> {
  const directory = mkdtempSync(join(dirname(dataDirectory), "pages-"));
  const endpoint = `127.0.0.1:${port}`;
  const tlsEndpoint = `127.0.0.1:${port + 2}`;
  const flags = load.isGuest ? ["--auth-guest-role", GUEST_ROLE] : [];
  if (load.isTls) {
    await writeCertificates(directory);
    if (wantsHttpPort(command)) flags.push("--listen-client-http-urls", `https://${tlsEndpoint}`);
    else flags.push("--listen-client-urls", `http://${endpoint},https://${tlsEndpoint}`);
    flags.push("--cert-file", join(directory, "server.crt"), "--key-file", join(directory, "server.key"));
  }
  const server = new Server({
    kind,
    command,
    directory,
    clientPort: port,
    peerPort: port + 1,
    environment: {
      KEELSON_HTTP_KEYS: "true",
      KEELSON_FRONT_THREADS: String(load.frontCount ?? 0),
      ...load.isGuest && { ETCD_ROOT_PASSWORD: ROOT_PASSWORD },
    },
    flags,
  });
  const phases: Record<string, { figure: number; usedCpu: number }> = {};
  await server.start();
  try {
    if (load.isGuest) await enableGuests(endpoint);
    await executeOrThrow(programPath("browsers"), [
      ...["-endpoint", endpoint, "-protocol", load.protocol, "-connections", String(scale.pages)],
      ...["-arrival", "2s", "-direct", ...load.isGuest ? ["-root-password", ROOT_PASSWORD] : []],
      ...load.isTls ? ["-tls-endpoint", tlsEndpoint] : [],
      ...load.isTls && kind === "etcd" ? ["-dials", String(ETCD_HANDSHAKES_MAX)] : [],
    ], {
      timeoutMs: TIMEOUT_MS,
      async onLine(line) {
        const [phase, figure] = line.split(" ");
        phases[phase] = { figure: Number(figure), usedCpu: cpuMicroseconds(server.pid) };
        return "\n";
      },
    });
  } finally {
    await server.stop("SIGKILL");
  }
  const { ready, opened, disturbed } = phases;
  return { cpu: (opened.usedCpu - ready.usedCpu) / scale.pages, opened: opened.figure, otherPut: disturbed.figure };
}

async function enableGuests(endpoint: string): Promise<void> {
  const commands = [
    `role add ${GUEST_ROLE}`,
    `role grant-permission ${GUEST_ROLE} --prefix read app/`,
  ];
  for (const command of commands) {
    await executeOrThrow(programPath("etcdctl"), [
      "--endpoints",
      endpoint,
      `--user=root:${ROOT_PASSWORD}`,
      ...command.split(" "),
    ]);
  }
}

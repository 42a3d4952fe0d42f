/**
 * Many browsers on one member: each connection has seven watchers, and each put reaches every connection once. etcd has only its
 * gateway, so it gets the same load through that, on a WebSocket where the row has one. Rows share the runs of etcd and of the
 * bare server that are the same for them.
 *
 * Each run has a new server. Opening and idling take most of the time, and only their CPU time is measured. So a batch of servers
 * gets its connections at once, while the batch before it idles. Fan-outs run one after the other, beside no such work.
 */
import { mkdtempSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { delay } from "../harness/until.ts";
import { Server } from "../interop/process.ts";
import { programPath } from "../interop/tools.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";
import { writeCertificates } from "../interop/cluster/certificates.ts";
import { wantsHttpPort } from "./cluster.ts";
import { atMost, bound, cpu, type Group, latency, type Row, type Scale } from "./definitions.ts";
import { cpuMicroseconds, type Figures, memory, perSecond } from "./measure.ts";

const BATCH_SIZE = 3;
/** With the two that another client disturbs, each watcher gets one. */
const PUTS = 5;
/**
 * The wait after the last event, for the garbage collection that follows a load. The idle phase then lasts one
 * heartbeat interval.
 */
const SETTLE_SECONDS = 11;
const IDLE_SECONDS = 13;
const TIMEOUT_MS = 20 * 60_000;

interface Load {
  /** The protocol's name in test/interop/browsers/protocols.go. */
  readonly protocol: string;
  /** Each browser has its own address. Otherwise all have one, as behind a proxy, and count as one client. */
  readonly isDirect?: true;
  readonly isTls?: true;
  readonly frontCount?: number;
}

const OF_ETCD = {
  gateway: { protocol: "gateway" },
  websocket: { protocol: "websocket" },
  tls: { protocol: "gateway", isDirect: true, isTls: true },
} as const satisfies Record<string, Load>;
const BARE: Load = { protocol: "gateway", isDirect: true };
const BARE_TLS: Load = { ...BARE, isTls: true };

const LOADS: Record<string, Load & { readonly title: string; readonly ofEtcd: keyof typeof OF_ETCD }> = {
  gateway: { title: "the gateway on HTTP/1.1", protocol: "gateway", ofEtcd: "gateway" },
  websocket: { title: "the gateway on a WebSocket", protocol: "websocket", ofEtcd: "websocket" },
  tunnel: { title: "the client's WebSocket", protocol: "tunnel", ofEtcd: "websocket", isDirect: true },
  "grpc-web": { title: "gRPC-Web on HTTP/1.1", protocol: "grpc-web", ofEtcd: "gateway" },
  events: { title: "Server-Sent Events", protocol: "events", ofEtcd: "gateway" },
  connect: { title: "Connect on HTTP/2", protocol: "connect", ofEtcd: "gateway" },
  tls: { title: "Connect on HTTP/2 with TLS", protocol: "connect", ofEtcd: "tls", isDirect: true, isTls: true },
  fronts: { title: "Connect on HTTP/2, 2 fronts", protocol: "connect", ofEtcd: "gateway", frontCount: 2 },
};

export const BROWSER_ROWS: Row[] = Object.entries(LOADS).map(([name, { title, isDirect }]) => ({
  name: `browsers-${name}`,
  title: `${isDirect ? "browsers" : "one address"}, ${title}`,
  figures: {
    memory: { title: "memory per connection", unit: "KiB", digits: 1, bar: bound(20) },
    open: { ...cpu(atMost(1)), title: "CPU per connection" },
    event: { ...cpu(), title: "CPU per event" },
    overBare: { title: "times that of bare Bun", unit: "", digits: 2, bar: bound(3) },
    fanOut: latency("a put reaches all"),
    otherPut: latency("another put, p99", atMost(1)),
    idle: { title: "idle CPU per second", unit: "ms", digits: 1, bar: atMost(1) },
  },
}));

export const BROWSER_GROUPS: Group[] = [{
  rows: BROWSER_ROWS.map(({ name }) => name),
  once: false,
  needs: ["browsers"],
  async run(first, scale, wanted) {
    const rows = Object.entries(LOADS).filter(([name]) => wanted(`browsers-${name}`));
    const directory = dirname(first.dataDirectory);
    const isEtcd = first.kind === "etcd";
    await first.stop("SIGKILL");
    await writeCertificates(directory);
    const loadOf = (load: typeof rows[0][1]): Load => isEtcd ? OF_ETCD[load.ofEtcd] : load;
    const bareOf = ({ isTls }: Load): Load => isTls ? BARE_TLS : BARE;
    const loads = rows.map(([, load]) => loadOf(load));
    const bares = isEtcd ? [] : loads.map(bareOf);
    const members = [...new Set(loads)];
    const results = new Map<Load, Promise<Figures>>();
    while (members.length + bares.length > 0) {
      const isBare = members.length === 0;
      const earlier = Promise.allSettled(results.values());
      const batch = (isBare ? [...new Set(bares.splice(0))] : members.splice(0, BATCH_SIZE)).map((load) => {
        return { load, opened: Promise.withResolvers<void>(), idling: Promise.withResolvers<void>() };
      });
      for (const [at, { load, opened, idling }] of batch.entries()) {
        const turn = Promise.all([earlier, batch[at - 1]?.idling.promise, ...batch.map((one) => one.opened.promise)]);
        const port = first.port + 3 * results.size;
        const source = `127.${1 + results.size}.0.1`;
        const run = { load, port, source, onOpened: () => (opened.resolve(), turn), onIdle: idling.resolve };
        const started = isBare ? startBare(port, directory) : startMember(first, load, port, directory);
        const result = started.then(({ pid, stop }) =>
          measure(pid, run, isBare ? { ...scale, idleSeconds: 0 } : scale).finally(stop)
        );
        result.catch(() => run.onOpened().then(() => run.onIdle()));
        results.set(load, result);
      }
      await batch.at(-1)!.idling.promise;
    }
    await Promise.allSettled(results.values());
    const figures: Record<string, Figures> = {};
    for (const [name, load] of rows) {
      const own = await results.get(loadOf(load))!;
      const bare = await results.get(bareOf(load));
      figures[`browsers-${name}`] = { ...own, ...bare && { overBare: own.event / bare.event } };
    }
    return figures;
  },
}];

interface Run {
  readonly load: Load;
  /** With TLS the server listens on this port plus 2. */
  readonly port: number;
  readonly source: string;
  /** Resolves when the fan-outs may begin. */
  onOpened(): Promise<unknown>;
  onIdle(): void;
}

async function measure(pid: number, { load, port, source, onOpened, onIdle }: Run, scale: Scale): Promise<Figures> {
  const figures: Figures = {};
  const startMegabytes = memory(pid).anonymousMegabytes;
  const wait = (seconds: number) => delay(1000 * seconds * Math.min(1, scale.idleSeconds / (2 * IDLE_SECONDS)));
  let lastCpu = 0;
  const phases: Record<string, (figure: number, usedCpu: number) => unknown> = {
    ready() {},
    opened(count, usedCpu) {
      figures.open = usedCpu / count;
      return onOpened();
    },
    delivered(medianMs, usedCpu) {
      figures.event = usedCpu / (PUTS * scale.browsers);
      figures.fanOut = medianMs;
    },
    async disturbed(p99Ms) {
      figures.otherPut = p99Ms;
      figures.memory = 1024 * (memory(pid).anonymousMegabytes - startMegabytes) / scale.browsers;
      onIdle();
      await wait(SETTLE_SECONDS);
      figures.idle = await perSecond(() => cpuMicroseconds(pid), () => wait(IDLE_SECONDS)) / 1000;
    },
  };
  await executeOrThrow(programPath("browsers"), [
    ...["-endpoint", `127.0.0.1:${port}`, "-protocol", load.protocol, "-connections", String(scale.browsers)],
    ...["-puts", String(PUTS), ...load.isTls ? ["-tls-endpoint", `127.0.0.1:${port + 2}`] : []],
    ...["-source", source, `-direct=${load.isDirect === true}`],
  ], {
    timeoutMs: TIMEOUT_MS,
    async onLine(line) {
      const [phase, figure] = line.split(" ");
      await phases[phase](Number(figure), cpuMicroseconds(pid) - lastCpu);
      lastCpu = cpuMicroseconds(pid);
      return "\n";
    },
  });
  return figures;
}

interface Started {
  readonly pid: number;
  stop(): Promise<unknown>;
}

async function startMember({ kind, command }: Server, load: Load, port: number, parent: string): Promise<Started> {
  const hasHttpPort = load.isTls && wantsHttpPort(command);
  const server = new Server({
    kind,
    command,
    directory: mkdtempSync(join(parent, "browsers-")),
    clientPort: hasHttpPort ? port + 3 : port,
    peerPort: port + 1,
    environment: { KEELSON_HTTP_KEYS: "true", KEELSON_FRONT_THREADS: String(load.frontCount ?? 0) },
    flags: [
      ...[
        hasHttpPort ? "--listen-client-http-urls" : "--listen-client-urls",
        `http://127.0.0.1:${port},https://127.0.0.1:${port + 2}`,
      ],
      ...["--cert-file", join(parent, "server.crt"), "--key-file", join(parent, "server.key")],
    ],
  });
  await server.start();
  return { pid: server.pid, stop: () => server.stop("SIGKILL") };
}

async function startBare(port: number, directory: string): Promise<Started> {
  const started = Promise.withResolvers<number>();
  const stop = new AbortController();
  const ended = execute(process.execPath, [join(import.meta.dirname, "bare_gateway.ts"), String(port), directory], {
    signal: stop.signal,
    timeoutMs: TIMEOUT_MS,
    onLine: async (pid) => void started.resolve(Number(pid)),
  });
  void ended.then(({ stderr }) => started.reject(new Error(`the bare server has ended: ${stderr}`)));
  return { pid: await started.promise, stop: () => (stop.abort(), ended) };
}

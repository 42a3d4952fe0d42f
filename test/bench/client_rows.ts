/**
 * The TypeScript client on Node.js: what idle clients cost a cluster, and how many gets one client makes.
 *
 * The rows `client-idle-grpc` and `client-idle-fetch` measure the CPU time of three members while 1,200 clients, each
 * with one URL, observe a prefix in which nothing changes. The members and clients of the last release run beside them, and the
 * goal is at most twice their CPU time. `client-gets` counts the linearizable gets a second of `keelson/grpc`, `etcd3`
 * and `keelson` at one member, with 64 calls in flight.
 *
 *   npm run bench -- --only 'client-idle-*' --rounds 1   # about 2 minutes
 *   npm run bench -- --only client-gets                  # about 1 minute
 */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { CLIENT_DIRECTORY, NODE_ETCD3 } from "../interop/cases/node_client.ts";
import { bundle, type Transport, TRANSPORTS } from "../interop/clients/bundle.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { RELEASE } from "../interop/cluster/releases.ts";
import type { Server } from "../interop/process.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { PROJECT_DIRECTORY } from "../runner/mod.ts";
import { placeCluster } from "./cluster.ts";
import { bound, type ClusterGroup, type Group, type Row, type Scale, throughput } from "./definitions.ts";
import { cpuMicroseconds, type Figures, perSecond } from "./measure.ts";

/** The distance from the first port of the measured cluster to that of the last release's. */
const RELEASE_PORT_OFFSET = 10;

export const CLIENT_ROWS: Row[] = [
  ...TRANSPORTS.map((transport) => ({
    name: `client-idle-${transport}`,
    title: `1,200 idle observers over ${transport}, against the last release`,
    figures: {
      cpu: { title: "CPU of all three members", unit: "ms/s", digits: 1 },
      release: { title: "that of the last release", unit: "ms/s", digits: 1 },
      ratio: { title: "their ratio", unit: "", digits: 2, bar: bound(2) },
    },
  })),
  {
    name: "client-gets",
    title: "gets of one client on Node.js",
    figures: {
      grpc: { ...throughput(), title: "keelson/grpc" },
      etcd3: { ...throughput(), title: "etcd3" },
      fetch: { ...throughput(), title: "keelson" },
    },
  },
];

export const CLIENT_GROUPS: (Group | ClusterGroup)[] = [
  ...TRANSPORTS.map((transport): ClusterGroup => ({
    rows: [`client-idle-${transport}`],
    isOursAlone: true,
    requirements: [RELEASE],
    rounds: ({ rounds }) => rounds,
    runOnCluster: async (cluster, scale) => ({ [`client-idle-${transport}`]: await idle(cluster, transport, scale) }),
  })),
  {
    rows: ["client-gets"],
    once: false,
    isOursAlone: true,
    requirements: [NODE_ETCD3],
    run: async (server, scale) => ({ "client-gets": await gets(server, scale) }),
  },
];

/** Both clusters run at once, each with the client of its version, so that a change in the machine's speed affects both. */
async function idle(cluster: Cluster, transport: Transport, { observers, idleSeconds }: Scale): Promise<Figures> {
  const directory = join(cluster.directory, "release");
  const firstPort = cluster.members[0].port + RELEASE_PORT_OFFSET;
  mkdirSync(directory);
  const earlier = placeCluster(TemporaryHost.at(directory, [RELEASE.path], firstPort), {});
  const clusters = [cluster, earlier];
  const checkouts = [PROJECT_DIRECTORY, join(RELEASE.path, "../..")];
  const programs = clusters.map(({ directory }) => new Process(join(directory, "observers.log")));
  try {
    await earlier.start();
    for (const [i, { directory, members }] of clusters.entries()) {
      const module = await bundle(checkouts[i], transport, directory);
      const urls = members.map(({ url }) => url);
      programs[i].launch(["node", join(CLIENT_DIRECTORY, "observers.mjs"), module, `${observers}`, ...urls]);
    }
    for (const program of programs) await program.logs("all are observing", { timeoutMs: 120_000 });
    // The members still compile and collect what the new connections have left.
    await Bun.sleep(idleSeconds * 1000 / 3);
    const [cpu, release] = await Promise.all(clusters.map(({ members }) => {
      const usedMs = () => members.reduce((sum, { pid }) => sum + cpuMicroseconds(pid), 0) / 1000;
      return perSecond(usedMs, () => Bun.sleep(idleSeconds * 1000));
    }));
    for (const program of programs) {
      if ((await program.stop()).code !== 0) throw new Error(`the observers have failed\n${program.logTail()}`);
    }
    return { cpu, release, ratio: cpu / release };
  } finally {
    await Promise.all([...programs, earlier].map((one) => one.stop("SIGKILL")));
  }
}

async function gets(server: Server, { protocolSeconds }: Scale): Promise<Figures> {
  const rateOf = async (module: string): Promise<number> => {
    const args = [join(CLIENT_DIRECTORY, "gets.mjs"), module, server.url, `${protocolSeconds}`];
    return Number((await executeOrThrow("node", args)).stdout);
  };
  const own = (transport: Transport) =>
    bundle(PROJECT_DIRECTORY, transport, dirname(server.dataDirectory)).then(rateOf);
  return { grpc: await own("grpc"), etcd3: await rateOf("etcd3"), fetch: await own("fetch") };
}

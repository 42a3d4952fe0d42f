/** The types of the benchmark's rows, the sizes of its loads, and the goals that several rows share. */
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Host } from "../interop/cluster/host.ts";
import type { Machines } from "../interop/cluster/machines.ts";
import type { Server } from "../interop/process.ts";
import type { Program } from "../interop/tools.ts";
import type { Requirement } from "../runner/mod.ts";
import type { Figures } from "./measure.ts";

/** The sizes and durations of all loads. */
export interface Scale {
  readonly rounds: number;
  /**
   * The puts before the first measured one. They let the garbage collector and the JIT compiler of a new server settle.
   */
  readonly warmUpTotal: number;
  readonly putTotal: number;
  readonly singleTotal: number;
  readonly rangeTotal: number;
  /** A third of the keys of the row small-values. */
  readonly largeKeys: number;
  readonly watchSeconds: number;
  /** Long enough that clock ticks of 10 ms measure the CPU time of an idle process. */
  readonly idleSeconds: number;
  readonly largeRangeSeconds: number;
  readonly largeRangeMegabytes: number;
  /** Seconds of one measurement in the rows kubernetes-*, other than a whole profile. */
  readonly besideSeconds: number;
  /** Seconds of a Kubernetes profile, which are one interval between compactions, and the share of its objects and rates. */
  readonly kubernetesSeconds: number;
  readonly kubernetesShare: number;
  /** Seconds for which some of many tenants misbehave. */
  readonly tenantSeconds: number;
  /** How long a follower is down. */
  readonly awaySeconds: number;
  /** The share of its full length that each event of the rows degraded-* has. */
  readonly eventShare: number;
  /** Sizes of the rows fleet-*. */
  readonly services: number;
  readonly leases: number;
  readonly callsPerKind: number;
  /** Seconds of each warm-up and measurement in the rows threads-*. */
  readonly threadSeconds: number;
  /** Seconds for which each row cores-* counts its running load, and the puts of the row of watch events. */
  readonly coresSeconds: number;
  readonly coresPuts: number;
  /** Seconds of each measurement in the rows protocols-* and client-gets. Their warm-ups are proportional to it. */
  readonly protocolSeconds: number;
  /** Tenants of the row fleet-tenants, and the seconds for which it adds more. */
  readonly tenants: number;
  readonly addingSeconds: number;
  /** Logins of the rows tokens-*. */
  readonly tokens: number;
  /** Clients of the rows client-idle-*. */
  readonly observers: number;
  /** Connections of the rows browsers-*. */
  readonly browsers: number;
  /** Connections of the row clients-listed. */
  readonly listedConnections: number;
  /** Pages of the rows pages-*. */
  readonly pages: number;
  /** The size of the file that etcd leaves for a first start. */
  readonly takeoverMegabytes: number;
  /** The rows bulk* write this many keys, and pause after each operation so that its background work can end. */
  readonly bulkKeys: number;
  readonly bulkPauseMs: number;
}

export const FULL: Scale = {
  rounds: 3,
  warmUpTotal: 20_000,
  putTotal: 100_000,
  singleTotal: 5_000,
  rangeTotal: 200_000,
  largeKeys: 1_000_000,
  watchSeconds: 10,
  idleSeconds: 30,
  largeRangeSeconds: 10,
  largeRangeMegabytes: 100,
  besideSeconds: 20,
  kubernetesSeconds: 300,
  kubernetesShare: 1,
  tenantSeconds: 600,
  awaySeconds: 60,
  eventShare: 1,
  services: 3000,
  leases: 50_000,
  callsPerKind: 600,
  threadSeconds: 3.5,
  coresSeconds: 8,
  coresPuts: 600,
  protocolSeconds: 2,
  tenants: 2000,
  addingSeconds: 15,
  tokens: 20_000,
  observers: 1200,
  browsers: 15_000,
  listedConnections: 1000,
  pages: 10_000,
  takeoverMegabytes: 2000,
  bulkKeys: 100_000,
  bulkPauseMs: 300,
};

/** Ratios in about a minute, for continuous integration: too short to be quoted. */
export const SMOKE: Scale = {
  rounds: 1,
  warmUpTotal: 5_000,
  putTotal: 20_000,
  singleTotal: 1_000,
  rangeTotal: 40_000,
  largeKeys: 50_000,
  watchSeconds: 3,
  idleSeconds: 3,
  largeRangeSeconds: 3,
  largeRangeMegabytes: 100,
  besideSeconds: 3,
  kubernetesSeconds: 4,
  kubernetesShare: 0.02,
  tenantSeconds: 4,
  awaySeconds: 3,
  eventShare: 0.1,
  services: 150,
  leases: 2000,
  callsPerKind: 30,
  threadSeconds: 0.5,
  coresSeconds: 3,
  coresPuts: 200,
  protocolSeconds: 0.5,
  tenants: 50,
  addingSeconds: 1,
  tokens: 500,
  observers: 60,
  browsers: 300,
  listedConnections: 200,
  pages: 300,
  takeoverMegabytes: 100,
  bulkKeys: 2000,
  bulkPauseMs: 0,
};

/** A measurement is compared as subject / etcd ("ratio"), or with a fixed limit ("value"). */
export interface Bar {
  readonly kind: "ratio" | "value";
  readonly least?: number;
  readonly most?: number;
  /** The run fails if it is missed. Other bars are goals. */
  readonly isRequired?: true;
}

export interface FigureDefinition {
  readonly title: string;
  readonly unit: string;
  readonly digits: number;
  readonly bar?: Bar;
  /** The worst round counts, instead of the median. */
  readonly isWorst?: boolean;
}

export interface Row {
  readonly name: string;
  readonly title: string;
  readonly figures: Record<string, FigureDefinition>;
  /** It needs so much memory or disk space that it runs only when --only names it. */
  readonly isOptIn?: true;
}

export const atLeast = (least: number): Bar => ({ kind: "ratio", least });
export const atMost = (most: number): Bar => ({ kind: "ratio", most });
export const bound = (most: number): Bar => ({ kind: "value", most });

export const throughput = (bar?: Bar): FigureDefinition => ({
  title: "throughput",
  unit: "/s",
  digits: 0,
  ...(bar && { bar }),
});
export const latency = (title: string, bar?: Bar): FigureDefinition => ({
  title,
  unit: "ms",
  digits: 2,
  ...(bar && { bar }),
});
export const cpu = (bar?: Bar): FigureDefinition => ({
  title: "server CPU per request",
  unit: "us",
  digits: 1,
  ...(bar && { bar }),
});

/** The inverse of this time is the most that one member can serve, however many cores it has. */
export const mainThread: FigureDefinition = { title: "its main thread per request", unit: "us", digits: 1 };

/** Rows that share a server. Each round of a group starts a new server, runs its rows in order and stops it. */
export interface Group {
  readonly rows: string[];
  /** Groups that fill a large store run once, unless `--rounds` is given. */
  readonly once: boolean;
  /** etcd has no equivalent of these rows. */
  readonly isOursAlone?: true;
  /** Go programs besides those that all groups have. */
  readonly needs?: readonly Program[];
  /** What else it needs from the machine. */
  readonly requirements?: readonly Requirement[];
  /** Variables for the server. etcd ignores Keelson's own. */
  environment?(scale: Scale): Record<string, string>;
  /** The server runs in a cgroup with this memory limit in bytes, which includes its page cache. */
  readonly memoryLimit?: number;
  /** More flags for the server, whose client port is `port`; files for it go into `directory`. */
  flags?(directory: string, port: number): Promise<string[]>;
  /** `reference` is the command given with --reference. */
  run(
    server: Server,
    scale: Scale,
    wanted: (row: string) => boolean,
    reference: string | undefined,
  ): Promise<Record<string, Figures>>;
}

/** Like `Group`, for rows that share a cluster of three members. */
export interface ClusterGroup {
  readonly rows: string[];
  /** Peers use mTLS, and so do clients: with gRPC at `secureUrl`, and with HTTP at `secureHttpEndpoint`. */
  readonly isSecure?: boolean;
  readonly memberFlags?: readonly string[];
  /** Returns words to put before each member's command. Files for them go into `directory`. */
  memberWrapper?(directory: string): string[];
  /** A proxy delays each direction between peers by this time. */
  readonly peerDelayMs?: number;
  /** Each member has a network and a disk of its own, which can fail. */
  readonly hasMachines?: true;
  /** etcd has no equivalent of these rows. */
  readonly isOursAlone?: true;
  readonly needs?: readonly Program[];
  readonly requirements?: readonly Requirement[];
  rounds(scale: Scale): number;
  runOnCluster(
    cluster: Cluster,
    scale: Scale,
    wanted: (row: string) => boolean,
    surroundings: Surroundings,
  ): Promise<Record<string, Figures>>;
}

export interface Surroundings {
  readonly host: Host;
  /** Set if the group `hasMachines`. */
  readonly machines: Machines | undefined;
  /** The command given with --reference. */
  readonly reference: string | undefined;
}

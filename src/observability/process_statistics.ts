/** Collects the statistics that a member reports about its process and its clients. */

import process from "node:process";
import { residentSize } from "../io/system/mod.ts";
import type { Budget } from "../transport/admission/mod.ts";
import { Code, type Method } from "../transport/rpc/call/mod.ts";
import type { BackupMetrics, ProcessStatistics } from "../member/mod.ts";
import type { PeerStatistics } from "../cluster/peer/mod.ts";
import type { Expiry } from "../transport/tls/mod.ts";

export interface ProcessStatisticsParts {
  readonly methods: readonly Method[];
  readonly budget: Budget;
  readonly expiries: readonly Expiry[];
  readonly backup: BackupMetrics | undefined;
  readonly autopilotEvents?: ProcessStatistics["autopilotEvents"];
  readonly peers: PeerStatistics;
}

export function processStatistics(parts: ProcessStatisticsParts): ProcessStatistics {
  const { methods, budget, expiries, backup, autopilotEvents, peers } = parts;
  const { user, system } = process.cpuUsage();
  const sums = { callCount: 0, failedCallCount: 0, receivedSize: 0, sentSize: 0 };
  for (const { metrics } of methods) {
    if (metrics === undefined) continue;
    sums.callCount += metrics.startedCount;
    metrics.endedCounts.forEach((count, code) => sums.failedCallCount += code === Code.OK ? 0 : count);
    sums.receivedSize += metrics.receivedSize;
    sums.sentSize += metrics.sentSize;
  }
  return {
    ...sums,
    memorySize: residentSize(),
    processorSeconds: (user + system) / 1e6,
    connectionCount: budget.connections.used,
    ...(backup !== undefined && { backup }),
    autopilotEvents,
    peerLatencies: Array.from(peers.entries(), ([memberId, { roundTripSeconds }]) => {
      return { memberId, seconds: roundTripSeconds };
    }),
    certificateEndMs: expiries.length === 0 ? 0 : Math.min(...expiries.map(({ notAfterMs }) => notAfterMs)),
  };
}

/** Connects a running member to the metrics, health and debug endpoints. */

import { ApiError, type ApiMetrics } from "../api/mod.ts";
import { type Config, gateStage } from "../config/mod.ts";
import type { Budget } from "../transport/admission/mod.ts";
import { find } from "../base/conditions/condition.ts";
import { ETCD_VERSION } from "../base/version.ts";
import { type DebugOptions, OperationsMetrics, type OperationsOptions, type ServerStatus } from "../http/mod.ts";
import type { Method } from "../transport/rpc/call/mod.ts";
import { systemClock } from "../io/system/mod.ts";
import { type Member, MEMBER_ERROR_TEXTS, type MemberError } from "../member/mod.ts";
import { idText } from "../cluster/membership/mod.ts";
import type { PeerStatistics } from "../cluster/peer/mod.ts";
import {
  allMetrics,
  auditMetrics,
  type AuditTrail,
  type CertificateWatch,
  conditionMetrics,
  logMetrics,
  MetricsPage,
  namespaceMetrics,
  ProcessMetrics,
} from "../observability/mod.ts";
import { type AuthenticationSetup, usersFileMetrics } from "./authentication/mod.ts";
import { autopilotMetrics, type Pilot } from "./autopilot/mod.ts";
import type { BackupSupervisor } from "./backup/mod.ts";
import { publicConditions } from "./conditions.ts";
import { autoFrontCount, autoFrontMetric } from "./thread_counts.ts";
import type { Fronts } from "./fronts/mod.ts";
import type { Stages } from "./stages/mod.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";
import { processVars } from "./process_vars.ts";

export interface OperationsParts {
  readonly config: Config;
  readonly log: ProcessLogger;
  readonly member: Member;
  readonly peers: PeerStatistics;
  readonly certificates: CertificateWatch;
  readonly audit: AuditTrail | undefined;
  readonly backup: BackupSupervisor | undefined;
  readonly pilot: Pilot | undefined;
  readonly authentication: AuthenticationSetup;
  readonly fronts: Fronts;
  readonly stages: Stages | undefined;
  readonly budget: Budget;
  readonly methods: readonly Method[];
  readonly api: ApiMetrics;
}

export function operationsOptions(parts: OperationsParts): OperationsOptions {
  const { config, log, member, certificates, audit, backup, pilot, authentication, fronts } = parts;
  const statistics = new OperationsMetrics();
  const sources = {
    ...parts,
    operations: statistics,
    process: new ProcessMetrics(),
    featureGates: config.featureGates,
    gateStage,
  };
  const { facade } = member;
  const pageFor = (isOperator: boolean) =>
    new MetricsPage(
      systemClock,
      () => [
        ...allMetrics(sources),
        ...namespaceMetrics(facade.namespaces.report(), isOperator || facade.access.isOpen),
        ...certificates.metrics(),
        ...logMetrics(log),
        ...auditMetrics(audit),
        ...backup?.metrics() ?? [],
        ...conditionMetrics(member.conditions),
        ...pilot
          ? autopilotMetrics(member.conditions, pilot.events.findLast((one) => !one.isRefusal)?.timeMs ?? 0)
          : [],
        ...usersFileMetrics(authentication.isFileFailing),
        autoFrontMetric(autoFrontCount(config)),
        ...fronts.metrics(),
        ...parts.stages?.metrics() ?? [],
      ],
    );
  const page = pageFor(false);
  const operatorPage = pageFor(true);
  return {
    clock: systemClock,
    log,
    statistics,
    metrics: () => page.read(),
    operatorMetrics: () => operatorPage.read(),
    status: serverStatus(member),
  };
}

export function debugOptions({ config, log, member }: OperationsParts): DebugOptions {
  return {
    log,
    hasProfiles: config.enablePprof,
    vars: () => ({ ...processVars(), "raft.status": member.raftDetails }),
  };
}

function serverStatus(member: Member): ServerStatus {
  const { impairments } = member;
  // Clients' reads pass through front threads, so a health check's read must fail while one of those has stalled.
  const serializableRead = (): Promise<void> => {
    const stall = impairments.has("FRONT_THREAD_STALLED") && find(member.conditions, "FRONT_THREAD_STALLED");
    return stall ? Promise.reject(new Error(stall.text)) : Promise.resolve();
  };
  return {
    memberId: idText(member.id),
    conditions: () => publicConditions(member),
    serializableRead,
    async linearizableRead() {
      await serializableRead();
      // The read might wait for the disk or for space, and a probe would time out without learning the reason.
      if (impairments.outage?.servesOnly === "whileBehind") throw ApiError[impairments.outage.error];
      const error = await new Promise<MemberError | undefined>((resolve) => member.linearizableRead(resolve));
      if (error !== undefined) throw new Error(MEMBER_ERROR_TEXTS[error]);
      await member.disk.whenJudged();
    },
    versions: () => ({
      server: ETCD_VERSION,
      cluster: member.versions.clusterVersion || undefined,
      storage: member.storageVersion || undefined,
    }),
  };
}

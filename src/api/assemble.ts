import type { AuditLog } from "../io/audit.ts";
import type { Clock } from "../io/clock.ts";
import type { Crypto } from "../io/crypto.ts";
import type { Logger } from "../io/log.ts";
import { CallMetrics, type Method, type Tracer } from "../transport/rpc/call/mod.ts";
import { ANONYMOUS, type Member } from "../member/mod.ts";
import {
  withAccessChecks,
  withAudit,
  withClientLimits,
  withMetadataChecks,
  withSlowCallWarning,
  withStreamSpans,
} from "./interceptors/mod.ts";
import {
  authService,
  browserLeaseService,
  browserWatchService,
  clusterService,
  electionService,
  healthService,
  kvService,
  leaseService,
  LocalServices,
  lockService,
  maintenanceService,
  namespacesService,
  reflectionService,
  watchService,
} from "./services/mod.ts";
import { serviceDescriptors } from "./descriptors.ts";
import { ApiMetrics } from "./api_metrics.ts";
import { type ClusterEvents, type ConsoleSetting, inspectService, SlowCalls } from "./inspect/mod.ts";
import type { ServiceMethod } from "./service.ts";

export interface ServiceOptions {
  /** `--max-txn-ops` */
  readonly txnOperationsMax: number;
  /** `--max-request-bytes` */
  readonly requestSizeMax: number;
  /** `--watch-progress-notify-interval` in milliseconds */
  readonly watchProgressIntervalMs: number;
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly log: Logger;
  /** `--warning-unary-request-duration` in milliseconds */
  readonly warningUnaryMs: () => number;
  /** Undefined: traces are not collected. */
  readonly tracer?: Tracer;
  /** Where changes and refusals are written down. Default: nowhere. */
  readonly audit?: AuditLog;
  /** Counters for the metrics. Default: private ones. */
  readonly metrics?: ApiMetrics;
  /** What is served at /console/. Default: nothing. */
  readonly console?: () => ConsoleSetting;
  /** `--http-keys`, which the console asks about. Default: false. */
  readonly hasHttpKeys?: boolean;
  /** Listed by the overview. Default: none. */
  readonly events?: ClusterEvents;
  /** How long each call takes is measured, too. Default: false. */
  readonly measuresCalls?: boolean;
}

/** Every method that this member serves. */
export function services(member: Member, options: ServiceOptions): Method[] {
  const { clock, log, warningUnaryMs: warningMs, tracer, audit, measuresCalls = false } = options;
  const metrics = options.metrics ?? new ApiMetrics();
  const slowCalls = new SlowCalls(member.facade, clock);
  const limited = withClientLimits(serviceMethods(member, { ...options, metrics, slowCalls }), clock);
  const audited = audit === undefined ? limited : withAudit(limited, { log: audit, clock });
  const checked = withMetadataChecks(audited, member, metrics);
  const traced = tracer === undefined ? checked : withStreamSpans(checked, tracer, clock);
  return withSlowCallWarning(traced, { clock, log, warningMs, phases: member.phases, tracer, slowCalls })
    .map((method) => ({ ...method, metrics: new CallMetrics(measuresCalls ? clock : undefined) }));
}

/** The same with who may call them, before the checks that all calls go through. */
export function serviceMethods(
  member: Member,
  options: ServiceOptions & { readonly metrics: ApiMetrics; readonly slowCalls: SlowCalls },
): ServiceMethod[] {
  const { facade } = member;
  const { metrics } = options;
  const methods = withAccessChecks([
    ...kvService(facade, options),
    ...watchService(facade, options),
    ...leaseService(facade, metrics),
    ...clusterService(member),
    ...maintenanceService(member, options),
    ...authService(facade),
    ...namespacesService(facade),
    ...inspectService(member, { ...options, console: options.console ?? (() => "off") }),
  ], facade);
  return [...methods, ...servicesBuiltOn(methods, options.clock, member), ...healthService(member)];
}

/** Services that call only other services, or need no access check. */
function servicesBuiltOn(methods: readonly ServiceMethod[], clock: Clock, member?: Member): ServiceMethod[] {
  const local = new LocalServices(methods, clock, member !== undefined);
  return [
    ...lockService(local),
    ...electionService(local),
    ...reflectionService(serviceDescriptors),
    ...browserWatchService(local, clock, member),
    ...browserLeaseService(local),
  ];
}

/** For a server without a member of its own: `methods`, which find out themselves who asks, and what is built on them. */
export function withBuiltOnServices(
  methods: readonly Method[],
  clock: Clock,
  checkCluster: () => Promise<void>,
): Method[] {
  const asked = methods.map((method): ServiceMethod => ({ ...method, access: "open" }));
  return [...methods, ...[...servicesBuiltOn(asked, clock), ...healthService(checkCluster)].map(asAnonymous)];
}

function asAnonymous(method: ServiceMethod): Method {
  const { kind, path } = method;
  switch (kind) {
    case "unary":
      return { kind, path, handle: (call, request) => method.handle(call, request, ANONYMOUS) };
    case "server_streaming":
      return { kind, path, handle: (call, request) => method.handle(call, request, ANONYMOUS) };
    default:
      return { kind, path, handle: (call) => method.handle(call, ANONYMOUS) };
  }
}

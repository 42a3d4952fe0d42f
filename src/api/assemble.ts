/** Connects the services to a member or a proxy, and wraps them in the interceptors. */
import { assert } from "../base/assert.ts";
import type { KeySpan } from "../base/key_spans.ts";
import type { AuditLog } from "../io/audit.ts";
import type { Clock } from "../io/clock.ts";
import { ANONYMOUS, type Member } from "../member/mod.ts";
import { CallMetrics, type Method, type Tracer } from "../transport/rpc/call/mod.ts";
import { ApiMetrics } from "./api_metrics.ts";
import { DERIVED_SERVICES, MEMBER_SERVICES, serviceDescriptors } from "./catalog.ts";
import { FrequentHeartbeats } from "./frequent_heartbeats.ts";
import type { HostOptions } from "./host.ts";
import { type InspectOptions, SlowCalls } from "./inspect/mod.ts";
import {
  chosenReads,
  withAccessChecks,
  withAudit,
  withClientLimits,
  withCredentialEnds,
  withLoadCounting,
  withMetadataChecks,
  withSlowCallWarning,
  withStreamSpans,
} from "./interceptors/mod.ts";
import { RenewedTokens } from "./renewed_tokens.ts";
import { calledBy, type ServiceMethod } from "./service.ts";
import { checkMember, type DerivedHost, LocalServices } from "./services/mod.ts";

export interface ServiceOptions extends HostOptions, InspectOptions {
  /** `--warning-unary-request-duration` in milliseconds */
  readonly warningUnaryMs: () => number;
  /** Collects the traces of calls. Default: no traces are collected. */
  readonly tracer?: Tracer;
  /** The audit log in which calls are recorded. Default: nothing is audited. */
  readonly audit?: AuditLog;
  /** The keys whose reads the audit log records. Default: none. */
  readonly auditedReads?: readonly KeySpan[];
  /** Counters for the metrics. Default: private ones. */
  readonly metrics?: ApiMetrics;
  /** Whether the latency of each call is measured. Default: false. */
  readonly measuresCalls?: boolean;
}

/** Every method that a member serves. A call passes the interceptors from the last to the first. */
export function services(member: Member, options: ServiceOptions): Method[] {
  const { clock, log, warningUnaryMs: warningMs, tracer, audit, measuresCalls, metrics = new ApiMetrics() } = options;
  const slowCalls = new SlowCalls(member.facade, clock);
  const renewedTokens = new RenewedTokens();
  const host = { ...options, member, metrics, slowCalls, renewedTokens };
  const own = withAccessChecks(MEMBER_SERVICES.flatMap(({ methods }) => methods(host)), member);
  const local = LocalServices.ofMember(own, clock);
  const frequent = new FrequentHeartbeats(clock, () => checkMember(member));
  const derived = derivedMethods({ local, clock, member, frequent, checkCluster: (call) => checkMember(member, call) });

  const limited = withLoadCounting(withClientLimits([...own, ...derived], clock, renewedTokens), member.loadMeter);
  const audited = audit === undefined ? limited : withAudit(limited, {
    log: audit,
    clock,
    access: member.facade.access,
    isChosen: chosenReads(options.auditedReads ?? []),
  });
  const checked = frequent.offerIn(withMetadataChecks(withCredentialEnds(audited, member), member, metrics));
  const traced = tracer === undefined ? checked : withStreamSpans(checked, tracer, clock);
  return withSlowCallWarning(traced, { clock, log, warningMs, phases: member.phases, tracer, slowCalls })
    .map((method) => ({ ...method, metrics: new CallMetrics(measuresCalls ? clock : undefined) }));
}

/**
 * Returns a gRPC proxy's methods: `methods`, which forward the caller's credentials, and the services built on them.
 */
export function withBuiltOnServices(
  methods: readonly Method[],
  clock: Clock,
  checkCluster: () => Promise<void>,
): Method[] {
  const local = LocalServices.ofProxy(methods, clock);
  const frequent = new FrequentHeartbeats(clock, checkCluster);
  const derived = derivedMethods({ local, clock, member: undefined, frequent, checkCluster }).filter((method) =>
    !method.needsMember
  );
  return [...frequent.offerIn(methods), ...derived.map((method) => calledBy(ANONYMOUS, method))];
}

function derivedMethods(host: Omit<DerivedHost, "descriptors">): ServiceMethod[] {
  const derived = DERIVED_SERVICES.flatMap(({ methods }) => methods({ ...host, descriptors: serviceDescriptors }));
  for (const { path, access } of derived) {
    assert(access === "open" || access === "request", `${path} cannot require a user or a role: a proxy knows neither`);
  }
  return derived;
}

/**
 * Exports traces to a collector with OpenTelemetry's packages, which are loaded only if tracing is enabled. A sampled
 * span costs as much as several requests, while a call that is not sampled costs one comparison.
 */
import type { Attributes, Context, SpanContext } from "@opentelemetry/api";
import type { SpanExporter } from "@opentelemetry/sdk-trace-base";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../io/log.ts";
import { Code, type Metadata, type Span, type Tracer } from "../transport/rpc/call/mod.ts";

export interface TracingOptions {
  readonly isEnabled: boolean;
  /** The collector's address, for OTLP over gRPC. */
  readonly address: string;
  readonly serviceName: string;
  readonly instanceId: string;
  /** The sampling rate, per million, of calls that arrive without a parent trace. */
  readonly samplesPerMillion: number;
}

export interface Tracing {
  readonly tracer: Tracer;
  /** Whether the last export has failed. */
  readonly isFailing: () => boolean;
  /** Exports the remaining spans, and waits at most a second for that. */
  stop(): Promise<void>;
}

const SAMPLES_MAX = 1_000_000;
const STOP_MS = 1000;

/** Matches the version, trace ID, parent ID and flags of a `traceparent` header (W3C Trace Context). */
const TRACE_PARENT = /^[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})/;
const SAMPLED = 1;

export async function startTracing(
  { tracing, name }: { readonly tracing: TracingOptions; readonly name: string },
  log: Logger,
): Promise<Tracing | undefined> {
  if (!tracing.isEnabled) return undefined;
  const [{ ROOT_CONTEXT, SpanKind, SpanStatusCode, trace }, sdk, { resourceFromAttributes }, { OTLPTraceExporter }] =
    await Promise.all([
      import("@opentelemetry/api"),
      import("@opentelemetry/sdk-trace-base"),
      import("@opentelemetry/resources"),
      import("@opentelemetry/exporter-trace-otlp-grpc"),
    ]);
  const attributes: Attributes = { "service.name": tracing.serviceName };
  if (tracing.instanceId !== "") attributes["service.instance.id"] = tracing.instanceId;
  const exporter = withFailureLog(new OTLPTraceExporter({ url: `http://${tracing.address}` }), tracing.address, log);
  const provider = new sdk.BasicTracerProvider({
    resource: resourceFromAttributes(attributes),
    // `begin` has already made the sampling decision, so the SDK keeps every span.
    sampler: new sdk.AlwaysOnSampler(),
    spanProcessors: [new sdk.BatchSpanProcessor(exporter)],
  });
  const tracer = provider.getTracer("keelson");
  const wallMs = (monotonicMs: number) => performance.timeOrigin + monotonicMs;

  function begin(path: string, metadata: Metadata, startMs: number): Span | undefined {
    const parent = parentOf(metadata);
    // As in etcd, a call with a parent trace follows the parent's decision. Others are sampled at the configured rate.
    const isSampled = parent === undefined
      ? Math.random() * SAMPLES_MAX < tracing.samplesPerMillion
      : (parent.traceFlags & SAMPLED) !== 0;
    if (!isSampled) return undefined;
    const context: Context = parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
    const [service = "", method = ""] = path.slice(1).split("/");
    const span = tracer.startSpan(path.slice(1), {
      kind: SpanKind.SERVER,
      startTime: wallMs(startMs),
      attributes: { "rpc.system": "grpc", "rpc.service": service, "rpc.method": method, "etcd.member": name },
    }, context);
    return {
      phase(name, startMs, endMs) {
        const inside = trace.setSpan(context, span);
        tracer.startSpan(name, { startTime: wallMs(startMs) }, inside).end(wallMs(endMs));
      },
      end(code, endMs) {
        span.setAttribute("rpc.grpc.status_code", code);
        if (code !== Code.OK) span.setStatus({ code: SpanStatusCode.ERROR });
        span.end(wallMs(endMs));
      },
    };
  }

  return {
    tracer: { begin },
    isFailing: exporter.isFailing,
    async stop() {
      await Promise.race([provider.shutdown().catch(() => {}), sleep(STOP_MS)]);
    },
  };
}

/** Wraps an exporter so that it logs when exports begin to fail, and when they succeed again. */
function withFailureLog(
  exporter: SpanExporter,
  address: string,
  log: Logger,
): SpanExporter & Pick<Tracing, "isFailing"> {
  let isFailing = false;
  return {
    isFailing: () => isFailing,
    export(spans, done) {
      exporter.export(spans, (result) => {
        const { error } = result;
        if (error !== undefined && !isFailing) {
          log.warn("the collector takes no traces; they are dropped until it does", { address, error });
        } else if (error === undefined && isFailing) log.info("the collector takes traces again", { address });
        isFailing = error !== undefined;
        done(result);
      });
    },
    forceFlush: () => exporter.forceFlush?.() ?? Promise.resolve(),
    shutdown: () => exporter.shutdown(),
  };
}

function parentOf(metadata: Metadata): SpanContext | undefined {
  const match = TRACE_PARENT.exec(metadata.get("traceparent") ?? "");
  if (match === null) return undefined;
  return { traceId: match[1], spanId: match[2], traceFlags: parseInt(match[3], 16), isRemote: true };
}

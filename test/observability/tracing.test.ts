import { expect, test } from "bun:test";
import { createServer, type Http2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { makeConfig } from "../../src/config/config.ts";
import { parseArguments, Settings } from "../../src/config/flags/mod.ts";
import { startTracing } from "../../src/observability/tracing.ts";
import { type Logger, silentLogger } from "../../src/io/log.ts";
import { Code, type Metadata } from "../../src/transport/rpc/call/call.ts";
import { freePorts } from "../harness/free_ports.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { delay, until } from "../harness/until.ts";

/** A collector that keeps the bytes it is sent. */
async function startCollector(): Promise<{ server: Http2Server; port: number; received: string[] }> {
  const received: string[] = [];
  const server = createServer();
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    let body = Buffer.alloc(0);
    stream.on("data", (bytes: Buffer) => body = Buffer.concat([body, bytes]));
    stream.on("end", () => {
      received.push(`${headers[":path"]} ${body.toString("latin1")}`);
      stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(Buffer.alloc(5));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { server, port: (server.address() as AddressInfo).port, received };
}

function configOf(args: string[]) {
  const settings = new Settings();
  parseArguments(args, settings);
  return makeConfig(settings);
}

function metadataOf(values: Record<string, string>): Metadata {
  return { get: (name) => values[name], entries: () => Object.entries(values) };
}

const NONE = metadataOf({});

test("a traced call reaches the collector with its phases, in the trace of its caller", async () => {
  const { server, port, received } = await startCollector();
  const tracing = await startTracing(
    configOf([
      "--enable-distributed-tracing",
      `--distributed-tracing-address=127.0.0.1:${port}`,
      "--distributed-tracing-service-name=orders",
      "--distributed-tracing-instance-id=m1",
    ]),
    silentLogger,
  );
  const trace = "0af7651916cd43dd8448eb211c80319c";
  const parent = metadataOf({ traceparent: `00-${trace}-b7ad6b7169203331-01` });
  const span = tracing!.tracer.begin("/etcdserverpb.KV/Put", parent, 10)!;
  span.phase("disk", 11, 12);
  span.end(Code.OK, 13);
  // Its caller does not sample, or there is none and the rate is 0.
  const unsampled = metadataOf({ traceparent: `00-${trace}-b7ad6b7169203331-00` });
  expect(tracing!.tracer.begin("/etcdserverpb.KV/Put", unsampled, 1)).toBeUndefined();
  expect(tracing!.tracer.begin("/etcdserverpb.KV/Put", NONE, 1)).toBeUndefined();
  await tracing!.stop();
  // The stop waits for only a second, and the export continues after it.
  await until(() => received.length > 0);
  server.close();
  expect(received).toHaveLength(1);
  expect(received[0]).toStartWith("/opentelemetry.proto.collector.trace.v1.TraceService/Export ");
  for (const text of ["etcdserverpb.KV/Put", "disk", "orders", "m1"]) expect(received[0]).toContain(text);
  expect(received[0]).toContain(Buffer.from(trace, "hex").toString("latin1"));
});

function tracingTo(port: number, log: Logger) {
  const flags = [`--distributed-tracing-address=127.0.0.1:${port}`, "--distributed-tracing-sampling-rate=1000000"];
  return startTracing(configOf(["--enable-distributed-tracing", ...flags]), log);
}

test("a collector that is away costs its spans, which the log says once", async () => {
  const log = new RecordingLog();
  const [port] = await freePorts(1);
  const tracing = await tracingTo(port, log);
  // This is enough for two batches, and full batches do not wait for the timer.
  for (let i = 0; i < 2000; i++) tracing!.tracer.begin("/etcdserverpb.KV/Put", NONE, 1)!.end(Code.UNKNOWN, 2);
  await until(() => log.lines.length > 0);
  expect(tracing!.isFailing()).toBe(true);
  await tracing!.stop();
  expect(log.lines).toMatchObject([{
    message: expect.stringContaining("the collector takes no traces"),
    level: "warn",
  }]);
});

test("a stop waits for a second for a collector that does not respond", async () => {
  const { server, port } = await startCollector();
  const tracing = await tracingTo(port, silentLogger);
  server.removeAllListeners("stream").on("stream", (stream: ServerHttp2Stream) => stream.on("error", () => {}));
  tracing!.tracer.begin("/etcdserverpb.KV/Put", NONE, 1)!.end(Code.UNKNOWN, 2);
  // Timers fire in the order of their deadlines, however late.
  expect(await Promise.race([tracing!.stop(), delay(1100).then(() => "still waiting")])).toBeUndefined();
  server.close();
});

test("without the flag there is no tracing, and a rate that is none is refused", async () => {
  expect(await startTracing(configOf([]), silentLogger)).toBeUndefined();
  expect(() => configOf(["--enable-distributed-tracing", "--distributed-tracing-sampling-rate=-1"])).toThrow(
    "tracing sampling rate must be positive",
  );
});

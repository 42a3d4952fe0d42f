/** A gRPC proxy with all its protocols, in front of a member or a test double. */

import type { Client, Transport, TransportCall } from "../../../../src/client/mod.ts";
import { Client as EtcdClient } from "../../../../src/client/mod.ts";
import { connect, GrpcTransport } from "../../../../src/client/grpc/mod.ts";
import { Watch } from "../../../../src/client/messages/mod.ts";
import type { Budget } from "../../../../src/transport/admission/budget.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { systemClock } from "../../../../src/io/system/mod.ts";
import { GrpcProxy, PROXY_WINDOW_SIZE, type ProxyAddress, Upstream } from "../../../../src/server/proxy/grpc/mod.ts";
import { RecordingLog } from "../../../harness/recording_log.ts";
import { startDoors, type TestServer } from "../../../http/support.ts";

export interface TestProxy {
  readonly proxy: GrpcProxy;
  readonly doors: TestServer;
  readonly upstream: CountingTransport;
  readonly log: RecordingLog;
  connect(): Client;
  stop(): Promise<void>;
}

export interface TestProxyOptions {
  readonly namespace?: string;
  readonly advertised?: ProxyAddress;
  readonly logsMessages?: boolean;
  readonly leasingPrefix?: string;
  /** What it may hold for its clients. */
  readonly budget?: Budget;
  /** Starts its one-shot timers. Default: real ones. */
  readonly after?: typeof systemClock.after;
  /** The time by which its caches age. Default: the real one. */
  readonly nowMs?: () => number;
}

export async function startProxy(memberUrl: string, options: TestProxyOptions = {}): Promise<TestProxy> {
  const transport = new CountingTransport(new GrpcTransport(memberUrl, { firstWindowSize: PROXY_WINDOW_SIZE }));
  const clock = {
    ...systemClock,
    monotonicMs: options.nowMs ?? systemClock.monotonicMs,
    after: options.after ?? systemClock.after,
  };
  const log = new RecordingLog();
  const upstream = new Upstream([transport], { clock, log, requestSizeMax: Infinity });
  const proxy = new GrpcProxy({
    upstream,
    client: new EtcdClient([upstream.asTransport()], {}),
    clock,
    log,
    namespace: utf8(options.namespace ?? ""),
    advertised: options.advertised,
    logsMessages: options.logsMessages,
    leasingPrefix: utf8(options.leasingPrefix ?? ""),
  });
  const doors = await startDoors(proxy.methods, { budget: options.budget });
  const clients: Client[] = [];
  return {
    proxy,
    doors,
    upstream: transport,
    log,
    connect() {
      const client = connect(doors.url);
      clients.push(client);
      return client;
    },
    async stop() {
      for (const client of clients) client.close();
      await proxy.stop();
      await doors.stop();
      upstream.close();
    },
  };
}

/** Counts what the proxy asks of the member. */
export class CountingTransport implements Transport {
  readonly endpoint: string;
  readonly isBidirectional = true;
  readonly tellsUnsent = true;
  readonly mayRepeat = false;
  readonly #inner: Transport;
  readonly calls = new Map<string, number>();
  /** The number of watchers that were created and not canceled. */
  watcherCount = 0;
  /** The number of watchers that were created, without those that only catch up. */
  createdCount = 0;

  constructor(inner: Transport) {
    this.#inner = inner;
    this.endpoint = inner.endpoint;
  }

  open(...[path, headers, listener]: Parameters<Transport["open"]>): TransportCall {
    this.calls.set(path, (this.calls.get(path) ?? 0) + 1);
    const call = this.#inner.open(path, headers, listener);
    if (path !== Watch.watch.path) return call;
    return {
      send: (message) => {
        const { create_request, cancel_request } = Watch.watch.request.decode(message);
        if (create_request !== undefined) {
          if (create_request.start_revision === 0n) this.createdCount++;
          this.watcherCount++;
        }
        if (cancel_request !== undefined) this.watcherCount--;
        call.send(message);
      },
      end: () => call.end(),
      cancel: () => call.cancel(),
      pause: () => call.pause(),
      resume: () => call.resume(),
    };
  }

  /** Its calls are not counted. */
  another(): Transport | undefined {
    return this.#inner.another?.();
  }

  close(): void {
    this.#inner.close();
  }
}

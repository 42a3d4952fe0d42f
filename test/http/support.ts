/** The client port in front of a real member on a simulated disk, on a free port of loopback. */

import { create, type DescMessage, type DescMethodUnary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import type { Handler } from "hono";
import { request as httpRequest } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { Budget } from "../../src/transport/admission/budget.ts";
import { type ConsoleSetting, serviceDescriptors, withoutChanges } from "../../src/api/mod.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import {
  ClientServer,
  type ClientServerOptions,
  type ClientSettings,
  type ListenUrl,
  OperationsMetrics,
} from "../../src/http/mod.ts";
import {
  createApp,
  type HttpApp,
  type HttpEnvironment,
  requestOfHttp1,
  serveRequest,
} from "../../src/http/exchange/mod.ts";
import { CLIENT_RULES, type Http1Rules, Http1Server } from "../../src/transport/http1/mod.ts";
import { silentLogger } from "../../src/io/log.ts";
import type { Method } from "../../src/transport/rpc/call/call.ts";
import { callUnary, type UnaryMethod } from "../../src/transport/rpc/call/local.ts";
import { systemClock, systemCrypto, systemEntropy, systemNetwork } from "../../src/io/system/mod.ts";
import { Member } from "../../src/member/mod.ts";
import { Authority } from "../harness/certificates.ts";
import { plainPasswords } from "../harness/passwords.ts";
import { type CentralOptions, OwnCentral } from "../../src/http/routes/central/central.ts";
import type { ListenerSecurity } from "../../src/http/server/listener.ts";
import { divide, frontOptions } from "../../src/http/server/relayed.ts";
import { relayTo, RING_SIZE } from "../harness/relay.ts";
import { SimulatedDisk } from "../harness/simulated_disk.ts";
import { servicesOf } from "../harness/services.ts";

const REQUEST_SIZE_MAX = 1.5 * 1024 * 1024;

export interface TestServer {
  readonly port: number;
  readonly url: string;
  readonly budget: Budget;
  readonly server: ClientServer;
  stop(): Promise<void>;
}

export function tcpUrl(port: number, host = "127.0.0.1"): ListenUrl {
  return { scheme: "http", text: `http://${host}:${port}`, host, port: String(port), path: "" };
}

/** TLS for a listener on 127.0.0.1, and the CA with which its clients verify it. */
export async function loopbackSecurity(): Promise<{ ca: string; security: ListenerSecurity }> {
  const authority = await Authority.create("authority");
  const identity = await authority.issue("server", { names: ["127.0.0.1"] });
  const server: ListenerSecurity["server"] = (offer) => ({
    ...offer,
    requiresCertificate: false,
    settings: () => ({ ...identity, versionMin: "1.2", versionMax: "1.3" }),
    admit() {},
    refused() {},
  });
  return { ca: authority.certificate, security: { server } };
}

export interface DoorOptions extends Partial<Omit<ClientServerOptions, "settings"> & ClientSettings & CentralOptions> {
  readonly budget?: Budget;
  /** Methods are called through a ring of this size, as by a front thread. Default: KEELSON_RING. */
  readonly ringSize?: number;
}

export const HEALTHY = {
  conditions: () => [],
  serializableRead: () => Promise.resolve(),
  linearizableRead: () => Promise.resolve(),
  versions: () => ({ server: "3.7.1", cluster: "3.7.0", storage: "3.7.0" }),
};

/** Serves `methods` only, without a member, for tests that make their own. */
export async function startDoors(
  methods: readonly Method[],
  { budget, ringSize = RING_SIZE, ...options }: DoorOptions = {},
  urls: readonly ListenUrl[] = [tcpUrl(0)],
  httpUrls: readonly ListenUrl[] = [],
  opened?: ClientServer,
): Promise<TestServer> {
  // One budget for both ends of a relay shows a test all the memory that is held, but it counts each call twice. So if
  // calls are limited, which the core thread enforces, the front gets its own budget, as a real front thread does.
  const ownBudget = ringSize !== undefined && budget?.limitsCalls ? new Budget(budget.limit, budget.limits) : budget;
  const server = opened ?? await ClientServer.open({ network: systemNetwork, urls, httpUrls, budget: ownBudget });
  const all = {
    methods,
    descriptors: serviceDescriptors,
    clock: systemClock,
    maxRequestSize: REQUEST_SIZE_MAX + 512 * 1024,
    hasGateway: true,
    cors: ["*"],
    hostWhitelist: ["*"],
    ownHosts: [],
    log: silentLogger,
    metrics: () => Promise.resolve(new TextEncoder().encode("keelson_test 1\n")),
    statistics: new OperationsMetrics(),
    debug: { vars: () => ({ cmdline: ["keelson"], limit: 3 }), hasProfiles: true, log: silentLogger },
    status: HEALTHY,
    ...options,
  };
  const { maxRequestSize, txnOperationsMax, hasGateway, keys, directPaths, cors, hostWhitelist, ownHosts, http2 } = all;
  const settings = {
    maxRequestSize,
    txnOperationsMax,
    hasGateway,
    keys,
    directPaths,
    cors,
    hostWhitelist,
    ownHosts,
    http2,
  };
  const direct = { central: new OwnCentral(all), ...all, settings };
  server.start(ringSize === undefined ? direct : relayed(direct, budget ?? server.budget, ringSize));
  const port = Number(server.addresses[0].address.split(":")[1]);
  return { port, url: `http://127.0.0.1:${port}`, budget: server.budget, server, stop: () => server.stop(100) };
}

/** An app with one route for every request. */
export function appOf(route: Handler<HttpEnvironment>): HttpApp {
  return createApp().all("*", route);
}

/** The engine of HTTP/1.1 in front of `app`, with the rules for clients. */
export function http1Of(app: HttpApp, rules: Partial<Http1Rules> = {}, clock = systemClock): Http1Server {
  return new Http1Server({
    clock,
    budget: new Budget(),
    rules: { ...CLIENT_RULES, ...rules },
    handler: (exchange, share) => void serveRequest(app, requestOfHttp1(exchange, share!, clock)),
  });
}

function relayed(options: ClientServerOptions, budget: Budget, ringSize: number): ClientServerOptions {
  const { clock, descriptors, log, console } = options;
  const { plan, methods } = divide(options);
  const relay = relayTo(methods, { clock, budget, ringSize });
  const front = frontOptions(structuredClone(plan), relay, {
    descriptors,
    log,
    files: () => console!.files(),
  });
  const adopt: ClientServerOptions["adopt"] = (stream, share) =>
    front.adopt!(options.adopt?.(stream, share) ?? stream, share);
  // Tests switch the console off while it runs, which no member does.
  return { ...front, adopt, console: console && { ...front.console!, isOn: console.isOn } };
}

/** Serves a fresh member with all its services. */
export async function startServer(
  options: DoorOptions | ((methods: readonly Method[]) => DoorOptions) = {},
  memberOptions: Partial<Parameters<typeof Member.start>[0]> = {},
): Promise<TestServer> {
  const member = await Member.start({
    disk: new SimulatedDisk({ seed: 1 }),
    clock: systemClock,
    crypto: systemCrypto,
    passwords: plainPasswords,
    entropy: systemEntropy,
    log: silentLogger,
    name: "default",
    dataDirectory: "data",
    walDirectory: "",
    // The simulated disk holds four segments in memory, and the collector allows garbage in proportion to that.
    walSegmentSize: 1 << 20,
    // Commands follow these URLs, and must not reach a developer's own member on the default ports.
    peerUrls: ["http://127.0.0.1:2"],
    clientUrls: ["http://127.0.0.1:1"],
    clusterToken: "etcd-cluster",
    tickMs: 100,
    electionTicks: 10,
    snapshotCatchUpEntries: 5000,
    snapshotCount: 10_000,
    walsMax: 5,
    snapshotsMax: 5,
    requestSizeMax: REQUEST_SIZE_MAX,
    compactionBatchLimit: 0,
    compactionSleepMs: 0,
    warningApplyMs: () => 100,
    onFatal: (reason) => {
      throw reason;
    },
    ...memberOptions,
  });
  const methods = servicesOf(member, systemClock);
  const doors = await startDoors(methods, typeof options === "function" ? options(methods) : options);
  const stop = async () => {
    await doors.stop();
    await member.stop();
  };
  return { ...doors, stop };
}

export interface TestConsole extends TestServer {
  setting: ConsoleSetting;
}

/** Starts a member with authentication and a console of two files. Each password is the user's name. */
export async function startConsole(): Promise<TestConsole> {
  const shown: { setting: ConsoleSetting } = { setting: "on" };
  let methods: readonly Method[] = [];
  const server = await startServer((served) => {
    methods = served;
    return {
      cors: ["own"],
      hostWhitelist: ["*"],
      console: {
        isOn: () => shown.setting !== "off",
        methods: withoutChanges(served, () => shown.setting === "read-only"),
        files: () =>
          Promise.resolve([
            { name: "index.html", type: "text/html; charset=utf-8", gzip: gzipSync("<!doctype html>") },
            { name: "main-abc.js", type: "text/javascript; charset=utf-8", gzip: gzipSync("go()") },
          ]),
        cookie: "keelson-test",
      },
    };
  });
  const call = async <I extends DescMessage>(method: DescMethodUnary<I>, request: MessageInitShape<I>) => {
    const path = `/${method.parent.typeName}/${method.name}`;
    const found = methods.find((one) => one.path === path) as UnaryMethod;
    await callUnary(found, toBinary(method.input, create(method.input, request)));
  };
  for (const name of ["root", "alice", "bob"]) await call(Auth.method.userAdd, { name, password: name });
  await call(Auth.method.userGrantRole, { user: "root", role: "root" });
  await call(Auth.method.authEnable, {});
  return Object.assign(shown, server);
}

export interface RawAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
}

export interface RawRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** The response counts as complete after this many lines, and the request is aborted. */
  readonly lines?: number;
  /** The body is any bytes: one character for each. */
  readonly isBinary?: boolean;
  /** The client leaves when it is aborted. */
  readonly signal?: AbortSignal;
}

/** One HTTP/1.1 request with its path sent as it is. */
export function ask(url: string, path: string, request: RawRequest = {}): Promise<RawAnswer> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve, reject) => {
    const call = httpRequest(
      { hostname, port, path, method: request.method ?? "GET", headers: request.headers, agent: false },
      (response) => {
        let body = "";
        response.setEncoding(request.isBinary === true ? "latin1" : "utf8");
        const done = () => resolve({ status: response.statusCode!, headers: response.headers, body });
        response.on("data", (text: string) => {
          body += text;
          if (request.lines === undefined || body.split("\n").length <= request.lines) return;
          done();
          call.destroy();
        });
        response.on("end", done);
        response.on("error", reject);
      },
    );
    call.on("error", reject);
    request.signal?.addEventListener("abort", () => call.destroy());
    call.end(request.body);
  });
}

/** Like `ask`, on a new HTTP/2 connection. `ca` verifies the server of an https URL. */
export function askHttp2(url: string, path: string, request: RawRequest & { ca?: string } = {}): Promise<RawAnswer> {
  const session = connectHttp2(url, { ca: request.ca });
  request.signal?.addEventListener("abort", () => session.destroy());
  return new Promise<RawAnswer>((resolve, reject) => {
    const head = { ":path": path, ":method": request.method ?? "GET", ...request.headers };
    const call = session.on("error", reject).request(head, { endStream: request.body === undefined });
    call.on("error", reject).on("close", () => reject(new Error("the stream has closed without a whole response")));
    call.on("response", ({ ":status": status, ...headers }) => {
      let body = "";
      const done = () => resolve({ status: status!, headers, body });
      call.setEncoding(request.isBinary === true ? "latin1" : "utf8").on("end", done).on("data", (text: string) => {
        body += text;
        if (body.split("\n").length > (request.lines ?? Infinity)) done();
      });
    });
    if (request.body !== undefined) call.end(request.body);
  }).finally(() => session.destroy());
}

/** The rows of a test that runs on both engines. */
export const HTTP_VERSIONS: [name: string, ask: typeof askHttp2][] = [["HTTP/1.1", ask], ["HTTP/2", askHttp2]];

/** A connection for bytes that no HTTP client would send. */
export class RawConnection {
  readonly socket: Socket;
  text = "";
  isClosed = false;
  #wake: (() => void) | undefined;

  constructor(target: number | string) {
    this.socket = typeof target === "number" ? connect(target, "127.0.0.1") : connect(target);
    this.socket.setEncoding("latin1");
    this.socket.on("data", (text: string) => {
      this.text += text;
      this.#wake?.();
    });
    this.socket.on("error", () => {});
    this.socket.on("close", () => {
      this.isClosed = true;
      this.#wake?.();
    });
  }

  send(text: string): void {
    this.socket.write(text, "latin1");
  }

  /** Resolves when what was received satisfies `condition` or the server closed; rejects after a few seconds. */
  async until(condition: (text: string) => boolean): Promise<string> {
    const deadlineMs = performance.now() + 60_000;
    while (!condition(this.text) && !this.isClosed) {
      if (performance.now() > deadlineMs) throw new Error(`still waiting, with ${JSON.stringify(this.text)}`);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        setTimeout(resolve, 200);
      });
    }
    return this.text;
  }

  /** Resolves when the server has closed the connection. */
  closed(): Promise<string> {
    return this.until(() => false);
  }
}

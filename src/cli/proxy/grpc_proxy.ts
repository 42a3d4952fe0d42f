/** `grpc-proxy start` runs a gRPC proxy, which offloads the cluster by caching reads and coalescing watches. */

import { hostname } from "node:os";
import { Budget } from "../../transport/admission/mod.ts";
import { utf8 } from "../../base/bytes.ts";
import { serviceDescriptors } from "../../api/mod.ts";
import { Client, type Transport } from "../../client/mod.ts";
import { GrpcTransport } from "../../client/grpc/mod.ts";
import { ClientServer, ListenError, type ListenUrl, OperationsMetrics, OwnCentral } from "../../http/mod.ts";
import { descriptorLimit, systemClock, systemNetwork } from "../../io/system/mod.ts";
import {
  forwardClaim,
  GrpcProxy,
  PROXY_WINDOW_SIZE,
  type ProxyAddress,
  Upstream,
} from "../../server/proxy/grpc/mod.ts";
import { byLastCa, type Security } from "../../transport/tls/mod.ts";
import type { FlagValues, Invocation } from "../../terminal/command_line/mod.ts";
import { readOrigins, tellConnectionRefused } from "../../config/mod.ts";
import { connectionsFor, processVars, type RunningServer } from "../../server/mod.ts";
import { locationUrl } from "../../config/discovery/mod.ts";
import type { ProcessLogger } from "../../observability/log/mod.ts";
import { discoverMembers, loopProblem } from "./endpoints.ts";
import { followMembers } from "./endpoint_sync.ts";
import { flagProblem } from "./flag_problem.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { CertificateWatch } from "../../observability/mod.ts";
import { clientSecurity, type MemberSecurity, memberSecurity } from "./grpc_proxy_security.ts";
import { type Address, addressOf, listenProblem, withoutScheme } from "./listen_address.ts";
import { operationsPages, proxyStatus } from "./operations.ts";
import { runProxy } from "./process.ts";

/** The maximum request size in bytes (grpc-go's default, which etcd's proxy also uses). */
const PROXY_REQUEST_SIZE_MAX = 4 * 1024 * 1024;

/** How long calls in progress may continue when the proxy stops. */
const DRAIN_MS = 700;

export function runGrpcProxy({ flags, console }: Invocation): Promise<number> {
  return runProxy(console, flags.boolean("debug") ? "debug" : "info", async (log) => {
    const problem = flagProblem(flags);
    if (problem !== undefined) throw new Error(problem);
    return await startGrpcProxy(flags, log);
  }, (log) => log.info("started gRPC proxy", { address: flags.string("listen-addr") }));
}

export interface RunningGrpcProxy extends RunningServer {
  /** The bound addresses, such as "127.0.0.1:23790": first the one for clients, then the one for `--metrics-addr`. */
  readonly addresses: readonly string[];
}

/** Starts the proxy. Rejects with an Error whose message is meant for the operator. */
export async function startGrpcProxy(flags: FlagValues, log: ProcessLogger): Promise<RunningGrpcProxy> {
  const listenText = flags.string("listen-addr");
  const listenAt = addressOf(listenText);
  if (listenAt === undefined) throw new Error(`failed to validate listen address: ${listenText}`);
  const toClients = await clientSecurity(flags, [listenAt.host], log);
  const toMembers = memberSecurity(flags, log);
  const transportTo = transportMaker(flags, toMembers);
  const endpoints = await findEndpoints(flags, listenAt, log);
  const transports = endpoints.map(transportTo);

  const scheme = toClients === undefined ? "http" : "https";
  const url = { scheme, text: listenText, host: listenAt.host, port: String(listenAt.port), path: "" } as const;
  const front = await open(url, toClients, log, flags);
  log.info("listening for gRPC proxy client requests", { address: listenText });
  const metricsFront = await openMetrics(flags.string("metrics-addr"), toClients, log);

  const upstream = new Upstream(transports, {
    clock: systemClock,
    log,
    requestSizeMax: Number(flags.integer("max-send-bytes")) || Infinity,
  });
  const client = new Client([upstream.asTransport()], {});
  const proxy = new GrpcProxy({
    upstream,
    client,
    clock: systemClock,
    log,
    namespace: utf8(flags.string("namespace")),
    leasingPrefix: utf8(flags.string("experimental-leasing-prefix")),
    isOrdered: flags.boolean("experimental-serializable-ordering"),
    logsMessages: flags.boolean("experimental-enable-grpc-logging"),
    advertised: advertisedAddress(flags),
  });
  const operations = {
    log,
    methods: [],
    clock: systemClock,
    status: proxyStatus(client),
    metrics: () => Promise.resolve(new Uint8Array(0)),
    statistics: new OperationsMetrics(),
  };
  const debug = flags.boolean("enable-pprof") ? { log, hasProfiles: true, vars: processVars } : undefined;
  const tasks = new TaskGroup(systemClock);
  const expiries = () => [...toClients?.expiries() ?? [], ...toMembers.security.expiries().map(byLastCa)];
  const shared = {
    clock: systemClock,
    pages: operationsPages({
      proxy,
      certificates: new CertificateWatch({ clock: tasks, log, expiries }),
      client,
      upstream,
      tls: toMembers.security.client(),
      scheme: toMembers.isAsked ? "https" : "http",
      log,
    }),
    log,
  };
  const settings = {
    cors: readOrigins(flags.string("cors")),
    hostWhitelist: ["own"],
    ownHosts: [addressOf(withoutScheme(flags.string("advertise-client-url")))?.host ?? ""],
    maxRequestSize: PROXY_REQUEST_SIZE_MAX,
  };
  front.start({
    ...shared,
    central: new OwnCentral({ ...operations, debug, forwardClaim: (key) => forwardClaim(upstream, key) }),
    methods: proxy.methods,
    descriptors: serviceDescriptors,
    settings: {
      ...settings,
      hasGateway: true,
      http2: {
        concurrentStreamsMax: Number(flags.integer("max-concurrent-streams")),
        keepaliveIntervalMs: flags.duration("grpc-keepalive-interval"),
        keepaliveTimeoutMs: flags.duration("grpc-keepalive-timeout"),
        pingIntervalMinMs: flags.isSet("grpc-keepalive-min-time") ? flags.duration("grpc-keepalive-min-time") : 0,
      },
    },
  });
  metricsFront?.start({
    ...shared,
    central: new OwnCentral(operations),
    methods: [],
    descriptors: [],
    settings: { ...settings, hasGateway: false },
  });
  const endSync = followMembers(upstream, client, flags.duration("endpoints-auto-sync-interval"), transportTo, log);
  return {
    addresses: [front, metricsFront].flatMap((each) => each?.addresses.map(({ address }) => address) ?? []),
    failure: new Promise<never>(() => {}),
    async stop() {
      endSync();
      tasks.stop();
      await Promise.all([proxy.stop(), front.stop(DRAIN_MS), metricsFront?.stop(DRAIN_MS)]);
      upstream.close();
      log.info("stop listening gRPC proxy client requests", { address: listenText });
    },
  };
}

function transportMaker(flags: FlagValues, { isAsked, options }: MemberSecurity): (endpoint: string) => Transport {
  const pings = {
    intervalMs: flags.duration("dial-keepalive-time"),
    timeoutMs: flags.duration("dial-keepalive-timeout"),
    isAlways: flags.boolean("permit-without-stream"),
  };
  const responseSizeMax = Number(flags.integer("max-recv-bytes"));
  return (endpoint) => {
    const hasTls = isAsked || /^(?:https|unixs):/.test(endpoint);
    const tls = hasTls ? options : undefined;
    return new GrpcTransport(endpoint, { tls, pings, responseSizeMax, firstWindowSize: PROXY_WINDOW_SIZE });
  };
}

/** Returns the members' endpoints. Rejects with an Error if there are none, or if one is the proxy itself. */
async function findEndpoints(flags: FlagValues, listenAt: Address, log: ProcessLogger): Promise<readonly string[]> {
  const discovered = await discoverMembers(flags, "cacert", log);
  const endpoints = discovered.length > 0 ? discovered.map(locationUrl) : flags.strings("endpoints");
  if (endpoints.length === 0) throw new Error("no endpoints found");
  const addresses = endpoints.flatMap((endpoint) => addressOf(withoutScheme(endpoint)) ?? []);
  // DNS errors are ignored here, because the name may resolve by the time it is needed.
  const loop = await loopProblem(listenAt, flags.string("listen-addr"), addresses).catch(() => undefined);
  if (loop !== undefined) throw new Error(loop);
  return endpoints;
}

/** Returns undefined without --advertise-client-url. MemberList then returns the real members instead of proxies. */
function advertisedAddress(flags: FlagValues): ProxyAddress | undefined {
  const address = flags.string("advertise-client-url");
  const prefix = flags.string("resolver-prefix");
  if (address === "") return undefined;
  return {
    address,
    // Like etcd's proxy, this one registers inside its namespace, where its clients can read the key.
    prefix: prefix === "" ? "" : flags.string("namespace") + prefix,
    ttl: Number(flags.integer("resolver-ttl")),
    hostName: hostname(),
  };
}

/** Opens a listener with the connection and memory limits in `flags`, or with the default limits. */
async function open(
  url: ListenUrl,
  security: Security | undefined,
  log: ProcessLogger,
  flags?: FlagValues,
): Promise<ClientServer> {
  const limitOf = (name: string): number | undefined => Number(flags?.integer(name)) || undefined;
  // Clients get only half of the file descriptors, because the proxy also needs connections to the members.
  const connectionsMax = Math.min(
    Math.floor(connectionsFor(descriptorLimit()) / 2),
    limitOf("max-connections") ?? Infinity,
  );
  const budget = new Budget(limitOf("max-buffered-bytes"), { connectionsMax });
  try {
    return await ClientServer.open({
      network: systemNetwork,
      urls: [url],
      httpUrls: [],
      security,
      budget,
      onConnectionRefused: (remoteAddress) => tellConnectionRefused(budget, remoteAddress, log),
    });
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    throw new Error(listenProblem(url.text, error));
  }
}

/** Opens the listener for --metrics-addr. Returns undefined if that flag is empty. */
async function openMetrics(
  text: string,
  security: Security | undefined,
  log: ProcessLogger,
): Promise<ClientServer | undefined> {
  if (text === "") return undefined;
  const match = /^(https?):\/\/([^/]+)\/?$/.exec(text);
  const address = match === null ? undefined : addressOf(match[2]);
  if (address === undefined) throw new Error(`cannot parse ${JSON.stringify(text)}: --metrics-addr is a URL`);
  if (match![1] === "https" && security === undefined) {
    throw new Error(`cannot listen on TLS for ${text}: KeyFile and CertFile are not presented`);
  }
  const scheme = match![1] as "http" | "https";
  const front = await open({ scheme, text, host: address.host, port: String(address.port), path: "" }, security, log);
  log.info("gRPC proxy listening for metrics", { address: text });
  return front;
}

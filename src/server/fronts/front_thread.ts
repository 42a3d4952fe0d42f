/**
 * The entry point of a front thread, which serves client connections. An uncaught exception ends it, and the core
 * (main) thread then ends the process.
 */
import { closeSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { serviceDescriptors } from "../../api/mod.ts";
import { Budget } from "../../transport/admission/mod.ts";
import { ClientServer, frontOptions, type ListenUrl } from "../../http/mod.ts";
import { sleep } from "../../io/clock.ts";
import type { LogFields, Logger, LogLevel } from "../../io/log.ts";
import type { Network, StreamAcceptor, TlsServer } from "../../io/net.ts";
import {
  adoptConnection,
  loadSocketOptions,
  ownThreadId,
  systemClock,
  systemNetwork,
  systemWaker,
} from "../../io/system/mod.ts";
import { FrontRelay, Mirror } from "../../transport/rpc/relay/mod.ts";
import { namesUser, Security } from "../../transport/tls/mod.ts";
import { connectionFilter } from "../clients/filter.ts";
import type { ClientRecord } from "../clients/recent_clients.ts";
import { watchSecretUse } from "../clients/secret_use.ts";
import { consoleFiles } from "../console_page.ts";
import type { Adoption, FrontSetup, Order, Report } from "./messages.ts";

/** Log lines of one front that may wait for the core thread. Further ones are dropped, and counted. */
const FRONT_REPORTS_MAX = 256;

/** How often statistics are reported. The reports also show the `FrontSupervisor` that an idle thread runs. */
const STATISTICS_INTERVAL_MS = 1000;

/** A connection may have waited for this thread to start, so it gets this long to show its first request before a stop. */
const FIRST_REQUEST_MS = 100;

interface Opened {
  readonly server: ClientServer;
  readonly security: Security | undefined;
  readonly record: (() => Promise<ClientRecord>) | undefined;
}

const setup = workerData as FrontSetup;
const threadId = ownThreadId();
const log = reportingLogger();
const budget = new Budget(setup.settings.bytesMax, setup.settings.limits, setup.tally);
const relay = new FrontRelay(setup.end, new Mirror(setup.mirror), systemWaker, systemClock);
/** What takes the connections of each of the core thread's TCP listeners. */
const listeners: { readonly acceptor: StreamAcceptor; readonly tls: TlsServer | undefined }[] = [];
const opening: Promise<Opened | undefined> = open()
  .catch((error: Error) => void report({ kind: "cannot serve", reason: error.message }));
let droppedReportCount = 0;
let adoptedMs = -Infinity;

parentPort!.on("message", async (order: Order) => {
  const opened = await opening;
  if (opened !== undefined) await obey(order, opened);
  else if (order.kind === "adopt") drop(order);
  if (order.kind === "stop") report({ kind: "stopped" });
});
systemClock.every(STATISTICS_INTERVAL_MS, async () => {
  const { holdCount, link: { fullCount: ringFullCount } } = relay;
  const certificates = (await opening)?.security?.clientCertificates.expiring(Date.now()) ?? [];
  const statistics = { threadId, holdCount, ringFullCount, droppedReportCount, certificates };
  report({ kind: "statistics", statistics });
});

async function open(): Promise<Opened> {
  await loadSocketOptions();
  // The audit log must not lose a refusal. There is at most one for each connection that the core thread has passed.
  const security = setup.security &&
    await Security.open(setup.security, log, "client", (refused) => report({ kind: "handshake refused", refused }));
  security?.onFilesReloaded((contents) => report({ kind: "files changed", contents }));
  const network: Network = {
    ...systemNetwork,
    listen(_at, acceptor, tls) {
      listeners.push({ acceptor, tls });
      return Promise.resolve({ address: "", close() {} });
    },
  };
  const isTcp = ({ path }: ListenUrl): boolean => path === "";
  const server = await ClientServer.open({
    network,
    urls: setup.urls.filter(isTcp),
    httpUrls: setup.httpUrls.filter(isTcp),
    isGrpcApart: setup.httpUrls.length > 0,
    security,
    namesUser,
    budget,
    onAdoptedClosed(remoteAddress) {
      budget.endAdopted(remoteAddress);
      report({ kind: "closed", remoteAddress });
    },
  });
  return { server, security, record: watchSecretUse(server, security) };
}

async function obey(order: Order, { server, security, record }: Opened): Promise<void> {
  switch (order.kind) {
    case "adopt":
      return adopt(order);
    case "census":
      return report({
        kind: "census",
        id: order.id,
        census: await server.connections.census(connectionFilter(order.filter), systemClock),
      });
    case "record":
      return report({ kind: "record", id: order.id, record: await record?.() });
    case "waiting":
      return server.reportWaiting(order.conditions, order.metrics);
    case "revocations":
      if (security !== undefined) security.revocations = () => order.revocations;
      return;
    case "start":
      security?.closeRevoked();
      return server.start(
        frontOptions(order.plan, relay, { descriptors: serviceDescriptors, log, files: consoleFiles }),
      );
    case "files changed":
      return security?.adopt(order.contents);
    case "outage":
      return server.setOutage(order.outage);
    case "stop":
      return await stop(server, order.deadlineMs);
  }
}

function adopt({ connection, position, isNewcomer }: Adoption): void {
  const { acceptor, tls } = listeners[position];
  adoptedMs = systemClock.monotonicMs();
  budget.adopt(connection.remoteAddress, isNewcomer);
  adoptConnection(connection, acceptor, tls);
}

async function stop(server: ClientServer, deadlineMs: number): Promise<void> {
  const waitMs = Math.min(deadlineMs, Math.max(0, adoptedMs + FIRST_REQUEST_MS - systemClock.monotonicMs()));
  if (waitMs > 0) await sleep(systemClock, waitMs);
  await server.stop(deadlineMs - waitMs);
}

/** The client connects again, and then reaches a thread that serves. */
function drop({ connection: { descriptor, remoteAddress } }: Adoption): void {
  closeSync(descriptor);
  report({ kind: "closed", remoteAddress });
}

function report(report: Report): void {
  Atomics.add(setup.unreadCount, 0, 1);
  parentPort!.postMessage(report);
}

/** Sends a report unless too many are unread. It is used for events that clients can cause at any rate. */
function reportOrDrop(droppable: Report): void {
  if (Atomics.load(setup.unreadCount, 0) < FRONT_REPORTS_MAX) report(droppable);
  else droppedReportCount++;
}

/** Returns a logger that forwards every line to the core thread, which filters by level and writes it. */
function reportingLogger(): Logger {
  const at = (level: Exclude<LogLevel, "fatal">) => (message: string, fields?: LogFields) =>
    reportOrDrop({ kind: "log", level, message, fields });
  return {
    isEnabled: () => true,
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    named: () => log,
  };
}

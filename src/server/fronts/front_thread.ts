/**
 * The entry point of a front thread, which serves client connections. An uncaught exception ends it, and the core
 * (main) thread then ends the process.
 */
import process from "node:process";
import { parentPort, workerData } from "node:worker_threads";
import { serviceDescriptors } from "../../api/mod.ts";
import { Budget } from "../../transport/admission/mod.ts";
import { ClientServer, type ClientUrls, frontOptions, ListenError } from "../../http/mod.ts";
import type { LogFields, Logger, LogLevel } from "../../io/log.ts";
import { systemClock, systemNetwork, systemWaker } from "../../io/system/mod.ts";
import { FrontRelay } from "../../transport/rpc/relay/mod.ts";
import { namesUser, Security } from "../../transport/tls/mod.ts";
import { tellConnectionRefused } from "../../config/mod.ts";
import { consoleFiles } from "../console_page.ts";
import type { FrontSetup, Order, Report } from "./messages.ts";
import { frontNetwork } from "./ports.ts";

/** Log lines of one front that may wait for the core thread. Further ones are dropped, and counted. */
const FRONT_REPORTS_MAX = 256;

/** How often statistics are reported. The reports also show the `FrontSupervisor` that an idle thread runs. */
const STATISTICS_INTERVAL_MS = 1000;

const setup = workerData as FrontSetup;
const log = reportingLogger();
const budget = new Budget(setup.budget.bytesMax, setup.budget.limits, setup.tally);
const relay = new FrontRelay(setup.end, systemWaker, systemClock);
// This is not awaited here, because Deno drops worker messages that arrive before the listener is added.
const opening = setup.security &&
  Security.open(setup.security, log, "client", (refused) => reportOrDrop({ kind: "handshake refused", refused }));
let server: ClientServer | undefined;
let droppedReportCount = 0;

parentPort!.on("message", (order: Order) => void obey(order));
systemClock.every(STATISTICS_INTERVAL_MS, async () => {
  const { user, system } = process.threadCpuUsage();
  const { holdCount, link: { fullCount: ringFullCount } } = relay;
  const processorSeconds = (user + system) / 1e6;
  const certificates = (await opening)?.clientCertificates.expiring(Date.now()) ?? [];
  const statistics = { processorSeconds, holdCount, ringFullCount, droppedReportCount, certificates };
  report({ kind: "statistics", statistics });
});

async function obey(order: Order): Promise<void> {
  const security = await opening;
  switch (order.kind) {
    case "listen":
      return report(await listen(order, security));
    case "waiting":
      return server!.reportWaiting(order.conditions, order.metrics);
    case "start":
      return server!.start(
        frontOptions(order.plan, relay, { descriptors: serviceDescriptors, log, files: consoleFiles }),
      );
    case "look at files":
      return void security?.lookAtFiles();
    case "outage":
      return server!.setOutage(order.outage);
    case "stop":
      await server?.stop(order.deadlineMs);
      return report({ kind: "stopped" });
  }
}

async function listen(order: Order & { kind: "listen" }, security: Security | undefined): Promise<Report> {
  try {
    server = await ClientServer.open({
      ...order,
      network: frontNetwork(systemNetwork, order.sharing),
      security: security && tellingOfChanges(security),
      namesUser,
      budget,
      onConnectionRefused: () => tellConnectionRefused(budget, log),
    });
    return { kind: "listening", addresses: server.addresses };
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    return { kind: "cannot listen", reason: error.message };
  }
}

/**
 * When one front thread finds changed TLS files, it makes all threads read them. If a file breaks later, each thread
 * keeps the last good contents that it has read. A thread that had no handshake in between would otherwise accept a
 * certificate that the others know to be revoked.
 */
function tellingOfChanges(security: Security): ClientUrls["security"] {
  return {
    server(options) {
      const tls = security.server(options);
      const telling = <Args extends unknown[], Result>(read: (...args: Args) => Result) => (...args: Args): Result => {
        if (security.lookAtFiles()) report({ kind: "files changed" });
        return read(...args);
      };
      return {
        ...tls,
        settings: telling(tls.settings),
        publicSettings: tls.publicSettings && telling(tls.publicSettings),
      };
    },
  };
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

/** Starts a server from a configuration, and runs it until a signal or a failure. */

import { writeSync } from "node:fs";
import process from "node:process";
import { isTerminal } from "../terminal/mod.ts";
import { startRejoining } from "./autopilot/mod.ts";
import { bannerText } from "./banner.ts";
import { dropStartupCode, lockMemory, requireExecutableMemory, systemDisk } from "../io/system/mod.ts";
import { resumeJit } from "../io/system/jit/mod.ts";
import { MemberRemovedError } from "../member/mod.ts";
import type { Config, LiveConfig } from "../config/mod.ts";
import { identifyDataDirectory } from "./data_directory.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";
import { tellReady } from "./ready.ts";
import { startFields } from "./start_fields.ts";
import { startServer } from "./server.ts";
import { nextStopSignal, type RunningServer, runUntilEnd, type StopSignal, tellRemoved } from "./signals.ts";

/**
 * From this database size on, the JIT compiler is enabled while the database loads. With 20,000 revisions in 2 MB, a
 * start takes a third longer without it. With a few large values, the compiler adds less than a tenth to the start
 * time.
 */
const JIT_DATABASE_SIZE_MIN = 1 << 20;

/** Runs a member; returns the exit code of the process. */
export async function serve(config: Config, log: ProcessLogger, live: LiveConfig): Promise<number> {
  let server: RunningServer;
  let signal: Promise<StopSignal> | undefined;
  try {
    await requireExecutableMemory();
    const found = await identifyDataDirectory(config.dataDir, log, config.walDir);
    log.info(found === "member" ? "server has already been initialized" : "Initialize and start etcd server", {
      "data-dir": config.dataDir,
      "dir-type": found,
    });
    log.info("starting an etcd server", startFields(live.atStart, found === "member"));
    if (config.memoryMlock) await lockMemory();
    // Errors are ignored here, because the member reports an unreadable file when it opens it.
    const database = await systemDisk.stat(`${config.dataDir}/member/snap/db`).catch(() => undefined);
    if (database !== undefined && database.size >= JIT_DATABASE_SIZE_MIN) resumeJit();
    // A signal ends a start at once. But a caller that has had a response may rely on an orderly stop.
    const start = () => startServer(config, log, live, () => signal ??= nextStopSignal());
    server = await (config.autopilot === undefined ? start() : startRejoining(config, log, start));
  } catch (error) {
    if (error instanceof MemberRemovedError) {
      tellRemoved(log, error);
      return 1;
    }
    log.fatal("failed to start", { error });
    return 1;
  }
  resumeJit();
  const end = runUntilEnd(server, log, signal);
  await tellReady(log);
  log.endQuietStart();
  if (!config.memoryMlock) await dropStartupCode();
  if (isTerminal(2) && config.logFormat !== "json") {
    writeSync(2, bannerText(config, server.hasAuthentication === true, process.env.NO_COLOR === undefined));
  }
  return await end;
}

/** Starts a server from a configuration, and runs it until a signal or a failure. */

import { writeSync } from "node:fs";
import { isTerminal } from "../terminal/mod.ts";
import { startRejoining } from "./autopilot/mod.ts";
import { bannerText } from "./banner.ts";
import { dropStartupCode, installCrc32cLibrary, lockMemory, requireExecutableMemory } from "../io/system/mod.ts";
import { MemberRemovedError } from "../member/mod.ts";
import type { Config, LiveConfig } from "../config/mod.ts";
import { identifyDataDirectory } from "./data_directory.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";
import { tellReady } from "./ready.ts";
import { startFields } from "./start_fields.ts";
import { startServer } from "./server.ts";
import { nextStopSignal, type RunningServer, runUntilEnd, type StopSignal, tellRemoved } from "./signals.ts";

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
    await prepareChecksums(log);
    if (config.memoryMlock) await lockMemory();
    // A signal ends a start at once. But a caller that has had a response may rely on an orderly stop.
    const start = () => startServer(config, log, live, () => signal ??= nextStopSignal());
    server = await (config.autopilot === undefined ? start() : startRejoining(config, log, start));
  } catch (error) {
    if (error instanceof MemberRemovedError) {
      tellRemoved(log, error);
      return 1;
    }
    await log.flush();
    log.fatal("failed to start", { error });
    return 1;
  }
  const end = runUntilEnd(server, log, signal);
  await tellReady(log);
  log.endQuietStart();
  if (!config.memoryMlock) await dropStartupCode();
  if (isTerminal(2) && config.logFormat !== "json") {
    writeSync(2, bannerText(config, server.hasAuthentication === true));
  }
  return await end;
}

/** Loads the library for checksums, and logs why if that fails. */
async function prepareChecksums(log: ProcessLogger): Promise<void> {
  const error = await installCrc32cLibrary();
  if (error === undefined) return;
  const message = "cannot load the CRC-32C library; checksums of large values take more CPU time";
  // The executables for other systems never have the library, so there is nothing for an operator to fix.
  if (process.platform === "linux") log.warn(message, { error });
  else log.info(message, { error });
}

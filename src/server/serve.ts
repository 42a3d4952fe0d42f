/** Makes a server of a configuration, and runs it until a signal. */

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
import { type RunningServer, runUntilEnd, tellRemoved } from "./signals.ts";

/**
 * A database of this size may hold enough revisions for compiled code to pay off. With 20,000 in 2 MB, a start takes a third
 * longer without it. With a few large values, the compiler costs less than a tenth.
 */
const JIT_DATABASE_SIZE_MIN = 1 << 20;

/** Runs a member; returns the exit code of the process. */
export async function serve(config: Config, log: ProcessLogger, live: LiveConfig): Promise<number> {
  let server: RunningServer;
  try {
    await requireExecutableMemory();
    const found = await identifyDataDirectory(config.dataDir, log, config.walDir);
    log.info(found === "member" ? "server has already been initialized" : "Initialize and start etcd server", {
      "data-dir": config.dataDir,
      "dir-type": found,
    });
    log.info("starting an etcd server", startFields(live.atStart, found === "member"));
    if (config.memoryMlock) await lockMemory();
    // The member reports a file that cannot be read.
    const database = await systemDisk.stat(`${config.dataDir}/member/snap/db`).catch(() => undefined);
    if (database !== undefined && database.size >= JIT_DATABASE_SIZE_MIN) resumeJit();
    const start = () => startServer(config, log, live);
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
  // The program that is told of the start may stop the member at once.
  const end = runUntilEnd(server, log);
  // The hang-up of a terminal still ends what was started on it.
  if (!isTerminal(0) && !isTerminal(2)) process.on("SIGHUP", () => void live.reload());
  await tellReady(log);
  log.endQuietStart();
  if (!config.memoryMlock) await dropStartupCode();
  if (isTerminal(2) && config.logFormat !== "json") {
    writeSync(2, bannerText(config, server.hasAuthentication === true, process.env.NO_COLOR === undefined));
  }
  return await end;
}

/** What the processes of both proxies do alike. */

import { endOnFault } from "../../io/system/mod.ts";
import { openLog, type ProcessLogger } from "../../observability/log/mod.ts";
import { type RunningServer, runUntilEnd, tellReady } from "../../server/mod.ts";
import { type Console, ExitCode } from "../../terminal/command_line/mod.ts";
import { stackOf } from "../../terminal/mod.ts";

/**
 * Runs the proxy that `start` returns until it is stopped, and returns the exit code. As in etcd's proxies, an error of
 * `start` is printed as a plain line, and the log is in JSON, except on a terminal.
 */
export async function runProxy(
  console: Console,
  level: "debug" | "info",
  start: (log: ProcessLogger) => Promise<RunningServer>,
  onStarted: (log: ProcessLogger) => void = () => {},
): Promise<number> {
  const log = openLog({ level, format: "auto", outputs: ["stderr"], isServer: true });
  const server = await start(log).catch((error: Error) => void console.error(`${error.message}\n`));
  if (server === undefined) return ExitCode.ERROR;
  endOnFault((fault) => log.fatal("a fault in this program; ending", { error: fault, stacktrace: stackOf(fault) }));
  const end = runUntilEnd(server, log);
  onStarted(log);
  await tellReady(log);
  return await end;
}

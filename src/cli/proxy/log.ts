import { endOnFault } from "../../io/system/mod.ts";
import type { Console } from "../../terminal/command_line/mod.ts";
import { openLog, type ProcessLogger } from "../../observability/log/mod.ts";
import { stackOf } from "../../terminal/mod.ts";

/** Opens the proxy's log. It is in JSON like the logs of etcd's proxies, except on a terminal. */
export function openProxyLog({ environment }: Console, level: "debug" | "info"): ProcessLogger {
  const isColoured = environment.NO_COLOR === undefined;
  return openLog({ level, format: "auto", outputs: ["stderr"], isColoured, isServer: true });
}

/** Makes an uncaught error end the process, with the error as the last line of the log. */
export function logFaults(log: ProcessLogger): void {
  endOnFault((fault) => log.fatal("a fault in this program; ending", { error: fault, stacktrace: stackOf(fault) }));
}

import { endOnFault } from "../../io/system/mod.ts";
import type { Console } from "../../terminal/command_line/mod.ts";
import { openLog, type ProcessLogger } from "../../observability/log/mod.ts";

/** JSON, as etcd's proxies write it, except on a terminal. */
export function openProxyLog({ environment }: Console, level: "debug" | "info"): ProcessLogger {
  return openLog({ level, format: "auto", outputs: ["stderr"], isColoured: environment.NO_COLOR === undefined });
}

/** From now on a fault of ours ends the process, with the reason on its last line. */
export function logFaults(log: ProcessLogger): void {
  endOnFault((fault) => {
    const stacktrace = fault instanceof Error ? fault.stack : undefined;
    log.fatal("a fault in this program; ending", { error: fault, stacktrace });
  });
}

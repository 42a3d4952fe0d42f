/** The guard's own side: see lock_guard.ts. */

import { writeFileSync, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { attempt } from "../../../base/errors/attempt.ts";
import { type Libc, loadLibc } from "../../../io/system/mod.ts";
import { CommandProcesses } from "./command_processes.ts";
import { GUARD_NAME, lineOf, type Order, type Report, type RunOrder } from "./guard_protocol.ts";
import { Alarm } from "./lock_deadline.ts";
import { handledSignals } from "./passed_signals.ts";
import { runCommand } from "./run_command.ts";

/** The interval at which adopted processes that have ended are reaped. SIGCHLD is left to the runtime. */
const REAP_MS = 100;

/** A grace period could outlast the lease, so the processes get only SIGKILL. */
export async function guardLock(reportDescriptor: number): Promise<void> {
  // The write fails if `lock` has died.
  const report = (message: Report): void => void attempt(() => writeSync(reportDescriptor, lineOf(message)));
  attempt(() => writeFileSync("/proc/self/comm", GUARD_NAME));
  // A service manager or an outer `lock` signals all processes, and `lock` may then still die before its command.
  for (const signal of handledSignals()) process.on(signal, () => {});
  let libc: Libc | undefined;
  let processes: CommandProcesses | undefined;
  using alarm = new Alarm(() => processes?.kill());
  for await (const line of createInterface({ input: process.stdin })) {
    // The last line is incomplete if `lock` has died while it wrote.
    const order = attempt((): Order => JSON.parse(line));
    switch (order?.kind) {
      case "adopt":
        libc = await loadLibc();
        libc?.becomeSubreaper?.();
        report({ kind: "ready" });
        break;
      case "watch":
        processes = new CommandProcesses(Uint8Array.fromHex(order.key), libc && process.pid);
        break;
      case "run":
        void runAsParent(order, report, libc);
        break;
      case "started":
        processes?.onStarted(order.pid);
        break;
      case "deadline":
        alarm.set(performance.now() + order.killMs - Date.now());
        break;
    }
  }
  processes?.kill();
}

async function runAsParent(
  { command, environment, inheritance }: RunOrder,
  report: (message: Report) => void,
  libc?: Libc,
): Promise<void> {
  let firstPid = 0;
  setInterval(() => libc?.reapChildren?.(firstPid), REAP_MS).unref();
  const problem = await runCommand(command, environment, (pid) => {
    // The command has inherited the process group and the terminal of `lock`. The guard must outlive that group.
    libc?.startSession?.();
    report({ kind: "started", pid });
    firstPid = pid;
  }, inheritance);
  firstPid = 0;
  report({ kind: "ended", problem });
}

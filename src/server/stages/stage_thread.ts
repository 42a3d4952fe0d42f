/** The entry point of a stage's thread. An uncaught exception ends it, and the core thread then ends the process. */

import { parentPort, workerData } from "node:worker_threads";
import { Bell } from "../../io/stages/mod.ts";
import { installCrc32cLibrary, loadSocketOptions, ownThreadId, systemWaker } from "../../io/system/mod.ts";
import { runJob } from "./jobs.ts";
import type { Order, Report, StageSetup } from "./messages.ts";
import { Sockets } from "./sockets.ts";

const { bell } = workerData as StageSetup;
const sockets = new Sockets(new Bell(bell, systemWaker), report);

// Orders wait in the port until it has a listener.
void Promise.all([loadSocketOptions(), installCrc32cLibrary()]).then(() => {
  parentPort!.on("message", (order: Order) => order.kind === "job" ? runJob(order).then(report) : sockets.obey(order));
  report({ kind: "running", threadId: ownThreadId() });
});

function report(report: Report): void {
  parentPort!.postMessage(report);
}

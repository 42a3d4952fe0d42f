import process from "node:process";
import type { Logger } from "../io/log.ts";
import { notifyInitDaemon } from "../io/system/mod.ts";

/** Notifies systemd, or any other supervisor that has set NOTIFY_SOCKET, that this process is ready. */
export async function tellReady(log: Logger): Promise<void> {
  log.info("notifying init daemon");
  try {
    await notifyInitDaemon(process.env.NOTIFY_SOCKET ?? "", "READY=1");
    log.info("successfully notified init daemon");
  } catch (error) {
    log.error("failed to notify systemd for readiness", { error });
  }
}

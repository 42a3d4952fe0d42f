import process from "node:process";
import type { Logger } from "../io/log.ts";
import { notifyInitDaemon } from "../io/system/mod.ts";

/** Says to systemd, or whatever else started this process and waits for it, that it serves. */
export async function tellReady(log: Logger): Promise<void> {
  log.info("notifying init daemon");
  try {
    await notifyInitDaemon(process.env.NOTIFY_SOCKET ?? "", "READY=1");
    log.info("successfully notified init daemon");
  } catch (error) {
    log.error("failed to notify systemd for readiness", { error });
  }
}

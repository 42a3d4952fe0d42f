import { runPage, versionsOf } from "../../docs/page.ts";
import type { Case } from "../context.ts";

const PAGE = "docs/disaster-recovery.md";

export const disasterRecovery: Case = {
  name: "disaster_recovery",
  about:
    "every command of the page on disaster recovery: a lost quorum, and restores from a snapshot and a data directory",
  async run(context) {
    for (const version of versionsOf(PAGE)) {
      await runPage(PAGE, {
        version,
        clientPort: context.takePort(),
        peerPort: context.takePort(),
        command: context.settings.subject,
        timeoutMs: 180_000,
      });
    }
  },
};

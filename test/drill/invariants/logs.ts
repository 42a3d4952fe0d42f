/**
 * Invariant 1: no event damages data, so nothing explains a quarantine, even if the member then repairs itself. Nor does
 * anything explain a failed assertion, even if an archiver only logs it and retries.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { FAULT_TEXT, QUARANTINE_TEXT } from "../../harness/fault_texts.ts";
import type { Life } from "../life.ts";
import { CRASH } from "../story.ts";

/** It reads the server logs, since metrics do not survive a restart. */
export function checkLogs({ site, story }: Life): void {
  for (const name of new Set(site.machines.map(({ name }) => name))) {
    const path = join(site.context.directory, `${name}.log`);
    for (const line of existsSync(path) ? readFileSync(path, "utf8").split("\n") : []) {
      if (QUARANTINE_TEXT.test(line)) story.violate(1, "a member is in quarantine", `${name}: ${line}`);
      if (FAULT_TEXT.test(line)) story.violate(3, CRASH, `${name}: ${line}`);
    }
  }
}

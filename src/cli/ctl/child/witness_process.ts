/** The witness's own side, on a system without a shell: see group_witness.ts. */

import { writeSync } from "node:fs";
import { forbidCoreDumps, setSignalAction } from "../../../io/system/mod.ts";
import { handledSignals } from "./passed_signals.ts";

/** Echoes standard input, as `cat` does. Every signal that `lock` passes on ends this process, unless it is `ignored`. */
export async function witnessGroup(ignored: readonly NodeJS.Signals[]): Promise<void> {
  await forbidCoreDumps();
  await setSignalAction(ignored, "ignore");
  await setSignalAction(handledSignals(), "default");
  for await (const bytes of process.stdin) writeSync(1, bytes);
}

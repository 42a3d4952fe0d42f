import { statSync } from "node:fs";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { Rotation } from "../log/mod.ts";
import { AuditFile } from "./file.ts";
import { StreamOutput } from "./stream.ts";
import { type AuditOutput, AuditTrail } from "./trail.ts";

export interface AuditSettings {
  /** A path, or "stdout". */
  readonly target: string;
  readonly rotation: Rotation;
  readonly isStrict: boolean;
}

/** Rejects with an Error that names the target if it cannot be opened for writing. */
export async function openAuditTrail(settings: AuditSettings, clock: Clock, log: Logger): Promise<AuditTrail> {
  const { target, isStrict, rotation: retention } = settings;
  try {
    return new AuditTrail({ output: await openOutput(settings, clock), clock, log, isStrict, retention });
  } catch (error) {
    throw new Error(`cannot open the audit log ${target}: ${(error as Error).message}`, { cause: error });
  }
}

async function openOutput({ target, rotation }: AuditSettings, clock: Clock): Promise<AuditOutput> {
  if (target === "stdout") return StreamOutput.standardOutput(clock);
  const isFile = statSync(target, { throwIfNoEntry: false })?.isFile() ?? true;
  if (!isFile) return StreamOutput.open(target, clock);
  return await AuditFile.open({ path: target, rotation, clock });
}

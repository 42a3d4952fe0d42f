import type { LogFields } from "../../io/log.ts";
import { SLIPS } from "../../terminal/command_line/mod.ts";
import type { Doubt } from "./doubts.ts";

/** A message that is logged later. The log is not open while settings are read, since its destination is a setting. */
export interface Note {
  readonly level: "info" | "warn";
  readonly message: string;
  readonly fields?: LogFields;
}

export function pastingNote(reason: string): Note {
  return { level: "warn", message: "a setting may not be what it looks like", fields: { reason } };
}

/** The message names the setting, because the log drops some repetitions of a message. */
export function doubtNote({ setting, slip }: Doubt): Note {
  return { level: "warn", message: `${setting} ${SLIPS[slip]}`, fields: { advice: "correct or remove this setting" } };
}

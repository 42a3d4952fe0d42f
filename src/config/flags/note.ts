import type { LogFields } from "../../io/log.ts";

/** A message that is logged later. The log is not open while settings are read, since its destination is a setting. */
export interface Note {
  readonly level: "info" | "warn";
  readonly message: string;
  readonly fields?: LogFields;
}

export function pastingNote(reason: string): Note {
  return { level: "warn", message: "a setting may not be what it looks like", fields: { reason } };
}

/** Formats Unix milliseconds as RFC 3339 in UTC, to the second: "2026-12-17T10:41:00Z". */
export function timeText(wallMs: number): string {
  return timestampOf(wallMs).replace(/\.\d+Z$/, "Z");
}

/** Formats Unix milliseconds as RFC 3339 in UTC, to the millisecond: "2026-12-17T10:41:00.250Z". */
export function timestampOf(wallMs: number): string {
  // `toISOString` would throw for a time out of range, and hide the error whose message is being written.
  return new Date(wallMs).toJSON() ?? "an invalid time";
}

import { readFileSync } from "node:fs";
import process from "node:process";

let isSystemInUtc: boolean | undefined;

/**
 * Returns local time minus UTC. If the system uses UTC, as most servers do, this avoids `getTimezoneOffset`, for which
 * the runtime takes 10 ms to load its time zone data.
 */
export function utcOffsetMinutes(date: Date): number {
  return process.env.TZ === undefined && (isSystemInUtc ??= readIsUtc()) ? 0 : -date.getTimezoneOffset();
}

/** Whether the system's time zone is known to be UTC. */
function readIsUtc(): boolean {
  if (process.platform !== "linux") return false;
  try {
    // The file ends with the rule for the present and the future (RFC 8536, section 3.3).
    return readFileSync("/etc/localtime", "latin1").endsWith("\nUTC0\n");
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

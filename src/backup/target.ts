/** The moment that a restore asks for, and how users spell times. */

import { parseDuration } from "../base/text/duration.ts";
import { timestampOf, timeText } from "../base/text/time_text.ts";
import { BackupError } from "./error.ts";

export type Target =
  /** The backup must be whole, unless the target tolerates a hole, and so also an early end (see ending.ts). */
  | { readonly kind: "newest"; readonly tolerates?: "hole" | undefined }
  | { readonly kind: "revision"; readonly revision: number }
  | { readonly kind: "time"; readonly ms: number };

/** Whether the target is everything that is readable, whatever is missing. */
export function isLastReadable(target: Target): boolean {
  return target.kind === "newest" && target.tolerates === "hole";
}

/** How far ahead of this machine's clock a time may be: the archiver has another clock. */
const CLOCK_SKEW_MS = 2000;

const UNIT_MS: Readonly<Record<string, number>> = {
  s: 1000,
  sec: 1000,
  second: 1000,
  m: 60_000,
  min: 60_000,
  minute: 60_000,
  h: 3_600_000,
  hour: 3_600_000,
  d: 86_400_000,
  day: 86_400_000,
};

const ABSOLUTE =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)? ?(?:(Z|UTC|GMT)|([+-])(\d\d)(?::?(\d\d))?(?: [A-Z]{3,5})?)?$/i;

/**
 * Milliseconds since 1970 for "2026-12-25T13:30:00Z", "2026-12-25 14:30+01:00", "10m ago" or "@1798205400". Throws
 * BackupError for anything else, for a time without a zone, and for a time in the future.
 */
export function parseMoment(text: string, nowMs: number): number {
  const trimmed = text.trim();
  const ms = relativeMs(trimmed, nowMs) ?? unixMs(trimmed) ?? absoluteMs(trimmed, nowMs);
  if (ms <= nowMs + CLOCK_SKEW_MS) return ms;
  throw new BackupError(`${JSON.stringify(text)} is in the future: it is now ${timeText(nowMs)}. Check the time zone.`);
}

/** Like `timeText`, but includes the milliseconds unless they are zero. */
export function exactTimeText(ms: number): string {
  return ms % 1000 === 0 ? timeText(ms) : timestampOf(ms);
}

function relativeMs(text: string, nowMs: number): number | undefined {
  const amount = /^(\d.*?)(?<! ) +ago$/i.exec(text)?.[1].toLowerCase();
  if (amount === undefined) return undefined;
  const [, count, unit = ""] = /^(\d+(?:\.\d+)?) ?(s|[a-z]+?)s?$/.exec(amount) ?? [];
  const ms = parseDuration(amount) ?? (Object.hasOwn(UNIT_MS, unit) ? Number(count) * UNIT_MS[unit] : undefined);
  return ms === undefined ? undefined : Math.max(0, Math.floor(nowMs - ms));
}

function unixMs(text: string): number | undefined {
  return /^@\d{1,12}(?:\.\d+)?$/.test(text) ? Math.floor(Number(text.slice(1)) * 1000) : undefined;
}

function absoluteMs(text: string, nowMs: number): number {
  const quoted = JSON.stringify(text);
  const match = ABSOLUTE.exec(text);
  if (match === null) {
    throw new BackupError(
      `${quoted} is not a date and time\n` +
        `Write it as ${timeText(nowMs)}, "2026-12-25 14:30+01:00" or "10m ago".`,
    );
  }
  const [, date, time, seconds = "00", fraction = "", utc, sign, hours, minutes = "00"] = match;
  if (time === undefined) throw new BackupError(`${quoted} has no time of day\nWrite it as ${date}T14:30:00Z.`);
  if (utc === undefined && sign === undefined) {
    throw new BackupError(`${quoted} has no time zone\nAppend Z for UTC, or an offset such as +01:00.`);
  }
  const plain = `${date}T${time}:${seconds}Z`;
  const ms = Date.parse(plain);
  // Formatting the time again detects invalid input such as 30 February or 24:00, which comes back as another text.
  if (!(ms >= 0) || timeText(ms) !== plain || Number(hours) > 14 || Number(minutes) > 59) {
    throw new BackupError(`${quoted} is not a valid time`);
  }
  const offsetMs = sign === undefined ? 0 : Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  return ms + Number(fraction.padEnd(3, "0").slice(0, 3)) - offsetMs;
}

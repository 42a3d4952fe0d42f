/** Parses `--auto-compaction-retention` according to `--auto-compaction-mode`. */

import { durationProblem, parseDuration } from "../base/text/duration.ts";
import { parseInteger } from "../base/text/scalars.ts";
import type { CompactionRetention } from "../member/mod.ts";
import { DURATION_FORM } from "../terminal/command_line/mod.ts";

const HOUR_MS = 3_600_000;

/**
 * The minimum auto-compaction period. A shorter one would need several timers a millisecond, so it is raised to this.
 */
const PERIOD_MS_MIN = 10;

/**
 * Reads the history that automatic compaction keeps; undefined if it is off. A number without a unit means hours, or
 * revisions. In revision mode, a duration of N nanoseconds means N revisions, as in etcd. Throws an Error, with etcd's
 * text if etcd would refuse it too.
 */
export function parseRetention(mode: "periodic" | "revision", text: string): CompactionRetention | undefined {
  const isNumber = text[0] !== "-" && typeof parseInteger(text, 10, "Int") === "bigint";
  const number = isNumber ? Number(text) : 0;
  const durationMs = isNumber ? number * HOUR_MS : text === "" ? 0 : readDuration(text);
  if (mode === "revision" && text.includes("d")) {
    throw new Error(`--auto-compaction-retention=${text} is a time: use --auto-compaction-mode=periodic`);
  }
  if (durationMs === 0) return undefined;
  if (durationMs < 0) throw new Error(`--auto-compaction-retention must not be negative (set to ${text})`);
  if (mode === "revision") return { mode, revisions: isNumber ? number : Math.round(durationMs * 1e6) };
  return { mode, periodMs: Math.max(durationMs, PERIOD_MS_MIN) };
}

function readDuration(text: string): number {
  const durationMs = parseDuration(text);
  if (durationMs === undefined) {
    throw new Error(`error parsing CompactionRetention: ${durationProblem(text)}; use a number, or ${DURATION_FORM}`);
  }
  return durationMs;
}

/** One line of the log, in three forms: JSON, etcd's console form, and a form for people at a terminal. */

import { styleText } from "node:util";
import type { LogFields, LogLevel } from "../../io/log.ts";
import { encodeFields, encodeValue } from "./encode.ts";
import { utcOffsetMinutes } from "./time_zone.ts";

export interface LogRecord {
  readonly level: LogLevel;
  /** Milliseconds since the Unix epoch, with a fraction. */
  readonly wallMs: number;
  /** The name of the component that logs, such as "raft". Empty for the server itself. */
  readonly logger: string;
  /** The source location of the call, such as "server/serve.ts:42". Empty if unknown. */
  readonly caller: string;
  readonly message: string;
  readonly fields: LogFields | undefined;
}

/** Formats a record as one line, without the line break. */
export type LogFormat = (record: LogRecord) => string;

/** Formats a log record as a JSON object. The keys and their order are frozen, because tools read them. */
export const formatJson: LogFormat = (record) => {
  const head: [string, unknown][] = [["level", record.level], ["ts", timestamp(record.wallMs)]];
  if (record.logger !== "") head.push(["logger", record.logger]);
  if (record.caller !== "") head.push(["caller", record.caller]);
  head.push(["msg", record.message]);
  return encodeFields([...head, ...Object.entries(record.fields ?? {})]);
};

/** Columns separated by tabs, the fields as one JSON object at the end. */
export const formatConsole: LogFormat = (record) => {
  const columns = [timestamp(record.wallMs), record.level, record.logger, record.caller, record.message];
  const fields = Object.entries(record.fields ?? {});
  if (fields.length > 0) columns.push(encodeFields(fields, true));
  return columns.filter((column) => column !== "").join("\t");
};

const MESSAGE_WIDTH = 44;

type Colour = Parameters<typeof styleText>[0];

const LEVEL_COLOURS: Record<LogLevel, Colour> = {
  debug: "gray",
  info: "cyan",
  warn: "yellow",
  error: "red",
  fatal: ["bold", "red"],
};

/** Formats the time of day, level, message and fields as name=value, aligned, and colored if `stream` takes colors. */
export function terminalFormat(stream: NodeJS.WritableStream): LogFormat {
  const colour = (format: Colour, text: string) => styleText(format, text, { stream });
  return (record) => {
    const time = timestamp(record.wallMs).slice(11, 23);
    const level = colour(LEVEL_COLOURS[record.level], record.level.toUpperCase().padEnd(5));
    const message = record.logger === "" ? record.message : `${record.logger}: ${record.message}`;
    const fields = Object.entries(record.fields ?? {}).filter(([, value]) => value !== undefined);
    const shown = withoutControls(message);
    let line = `${colour("dim", time)} ${level} ${fields.length === 0 ? shown : shown.padEnd(MESSAGE_WIDTH)}`;
    for (const [name, value] of fields) {
      line += ` ${colour("dim", `${withoutControls(name)}=`)}${withoutControls(plainValue(value))}`;
    }
    return line;
  };
}

function plainValue(value: unknown): string {
  if (typeof value === "string" && /^[^\s"=]+$/.test(value)) return value;
  return encodeValue(value);
}

/** Removes control characters: text from outside must not move the cursor or change colours. */
function withoutControls(text: string): string {
  return text.replace(/\p{Cc}/gu, " ");
}

/** Formats the local time as etcd does: "2026-11-22T18:34:57.675978Z", or with an offset such as "+0100" for "Z". */
export function timestamp(wallMs: number): string {
  const date = new Date(wallMs);
  const offsetMinutes = utcOffsetMinutes(date);
  const local = new Date(date.getTime() + offsetMinutes * 60_000).toISOString();
  const microseconds = Math.floor((wallMs - Math.floor(wallMs)) * 1000);
  return local.slice(0, -1) + String(microseconds).padStart(3, "0") + zone(offsetMinutes);
}

function zone(offsetMinutes: number): string {
  if (offsetMinutes === 0) return "Z";
  const minutes = Math.abs(offsetMinutes);
  const text = String(Math.floor(minutes / 60)).padStart(2, "0") + String(minutes % 60).padStart(2, "0");
  return (offsetMinutes < 0 ? "-" : "+") + text;
}

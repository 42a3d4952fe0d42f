/** What members log: lines of the story, and counted by message, since that tells which paths were taken. */

import type { LogFields, Logger, LogLevel } from "../../../src/io/log.ts";
import { FAULT_TEXT } from "../../harness/fault_texts.ts";
import type { World } from "./world.ts";

export function memberLog(name: string, world: World): Logger {
  const { story, coverage, busyLoops } = world;
  const line = (level: LogLevel) => (message: string, fields?: LogFields) => {
    busyLoops.count(message);
    // Background work logs an error and continues, even if that error is a failed assertion.
    const error = `${fields?.error ?? ""}`;
    if (FAULT_TEXT.test(error)) world.violation(`${name} logs a fault of its own: ${message}: ${error}`);
    coverage.count(`log: ${pathOf(message)}${variantOf(fields)}`);
    story.tell(() => `${name}: ${level} ${message} ${fields === undefined ? "" : fieldsText(fields)}`);
  };
  const logger: Logger = {
    isEnabled: (level) => level !== "debug",
    debug() {},
    info: line("info"),
    warn: line("warn"),
    error: line("error"),
    named: () => logger,
  };
  return logger;
}

/** Some of etcd's messages name members and terms. */
function pathOf(message: string): string {
  return message.replace(/\b[0-9a-f]{12,16}\b/g, "a member").replace(/ at term \d+$/, "");
}

/** A checkpoint either appends to the file or writes it anew. */
function variantOf(fields: LogFields | undefined): string {
  if (fields?.rewritten === undefined) return "";
  return fields.rewritten ? " (rewritten)" : " (appended)";
}

function fieldsText(fields: LogFields): string {
  return JSON.stringify(fields, (_, value) => typeof value === "bigint" ? `${value}` : value);
}

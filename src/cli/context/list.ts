/** Implements `context list`. */

import { chosenContext, type Context, overridingVariable, readContexts } from "../../connection/mod.ts";
import type { Invocation } from "../../terminal/command_line/mod.ts";
import { alignLeft, columnWidth, harmlessJson, tableText } from "../../terminal/output/mod.ts";
import { isJson } from "../overview/mod.ts";

const HEADER = ["", "NAME", "ENDPOINTS", "CREDENTIAL", "BACKUP"];

export async function listContexts({ flags, console }: Invocation): Promise<void> {
  const format = flags.string("write-out");
  const { current, byName } = readContexts(console.environment);
  const contexts = [...byName].sort(([a], [b]) => a < b ? -1 : 1);
  const chosen = chosenContext(flags, console)?.name;
  if (isJson(format)) {
    const listed = contexts.map(([name, { "secret-file": secretFile, "backup-key-file": backupKeyFile, ...rest }]) => (
      { name, ...rest, secretFile, backupKeyFile }
    ));
    return console.out(`${harmlessJson({ current: current ?? null, inEffect: chosen ?? null, contexts: listed })}\n`);
  }
  if (contexts.length === 0) return console.error("There are no contexts. Create one with `keelson context add`.\n");
  const rows = contexts.map(([name, context]) => [name === chosen ? "*" : "", name, ...cellsOf(context)]);
  console.out(format === "table" ? tableText(HEADER, rows) : columnsText([HEADER, ...rows]));
  const variable = overridingVariable(console.environment);
  if (variable !== undefined) console.error(`${variable} is set, and takes precedence over the current context.\n`);
}

function cellsOf({ endpoints, user, cert, "secret-file": secretFile, backup }: Context): string[] {
  return [endpoints.join(","), user === undefined ? cert ?? secretFile ?? "-" : `user ${user}`, backup ?? "-"];
}

function columnsText(rows: readonly string[][]): string {
  const widths = HEADER.map((_, i) => columnWidth(rows.map((row) => row[i])));
  return rows.map((row) => `${row.map((cell, i) => alignLeft(cell, widths[i])).join("  ").trimEnd()}\n`).join("");
}

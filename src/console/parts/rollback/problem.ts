/** The errors of a rollback, with advice for the console's users. */

import { RollbackError, type RollbackErrorKind } from "../../../client/rollback/mod.ts";
import { explain } from "../../session.ts";
import { shownKey } from "../names.ts";

const ADVICE: Partial<Record<RollbackErrorKind, string>> = {
  compacted: "The command keelson rollback --from reads older states from a backup or a snapshot.",
  base_compacted: "Preview again to compare with the current state.",
  memory: "The command keelson rollback keeps it in a file.",
  no_times: "Select a revision instead.",
  unknown_time: "Select a revision instead.",
};

export function problemOf(error: unknown): string {
  if (!(error instanceof RollbackError)) return explain(error);
  const key = error.key === undefined ? "" : ` (${shownKey(error.key)})`;
  return `Cannot roll back: ${error.message}${key}. ${ADVICE[error.kind] ?? ""}`;
}

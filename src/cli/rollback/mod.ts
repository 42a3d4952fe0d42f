/**
 * `keelson rollback`, `export` and `import`: one prefix, taken from the history, a backup, a snapshot or an export
 * file, and written into a running cluster by `src/client/rollback`, or into a file.
 *
 * Invariants
 * 1. Nothing is written to a cluster before the difference is shown, checked, confirmed and durable in a plan file.
 * 2. An export file appears complete and durable, or not at all.
 * 3. A printed command holds no password or token.
 * 4. A new plan file has no name on disk until just before that name is printed.
 *
 * Read: commands, rollback, tasks, reconcile; identity, frames, export_file, text_reader, text_export,
 * foreign_formats, plan_file, interrupted.
 */

export { ROLLBACK_COMMANDS } from "./commands.ts";

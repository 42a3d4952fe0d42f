/**
 * What the tools print, in the forms of `--write-out`, byte for byte as etcd's tools print it.
 *
 * Knows nothing of where the data comes from.
 *
 * Invariants
 * 1. What scripts read goes to standard output; progress goes to standard error, and only to a terminal.
 *
 * Read in this order: table, printer (of etcdutl), live_line, progress; of etcdctl: responses, go_text, rows, simple,
 * fields, json, other_formats, readable, harmless, display.
 */

export { alignLeft, alignRight, columnWidth } from "./cells.ts";
export { type Display, displayOf } from "./display.ts";
export { leaseIdText, quotedText } from "./go_text.ts";
export type { AtEndpoint, Health, Kind, Responses } from "./responses.ts";
export { type HashKv, printerOf, type SnapshotStatus } from "./printer.ts";
export { harmless, harmlessJson } from "./harmless.ts";
export { LiveLine } from "./live_line.ts";
export { progressText, TransferProgress } from "./progress.ts";
export { tableText } from "./table.ts";

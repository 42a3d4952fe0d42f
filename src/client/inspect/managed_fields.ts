/** Hides `metadata.managedFields`, the bookkeeping that Kubernetes rewrites with most changes of an object. */

import type { Format } from "./decode_value.ts";

/** The lines that open `metadata` and the field. Kubernetes stores custom resources as JSON. */
const OPENINGS: Partial<Record<Format, readonly [parent: string, field: string]>> = {
  Kubernetes: ["metadata:", "  managedFields:"],
  JSON: ['  "metadata": {', '    "managedFields": ['],
};

/** `text` is a value as `shownAs` shows it in `format`. */
export function withoutManagedFields(text: string, format: Format): string {
  const [parent, field] = OPENINGS[format] ?? [];
  if (parent === undefined || field === undefined) return text;
  const lines = text.split("\n");
  const parentStart = lines.indexOf(parent);
  const start = lines.indexOf(field, parentStart + 1);
  if (parentStart < 0 || start < 0 || start >= endOf(lines, parentStart)) return text;
  return lines.toSpliced(start, endOf(lines, start) - start).join("\n");
}

/** Returns the index of the first line after the block that begins at `start`. */
function endOf(lines: readonly string[], start: number): number {
  const indent = lines[start].search(/\S/);
  // YAML's list items and JSON's closing bracket have the indentation of their field.
  const isInside = (line: string): boolean => line.search(/[^ \]}-]|$/) > indent || line === "";
  const end = lines.findIndex((line, index) => index > start && !isInside(line));
  return end < 0 ? lines.length : end;
}

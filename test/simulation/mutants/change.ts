/** Changes of the sources, which a world applies while it loads them. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Change {
  /** From the project's root. */
  readonly file: string;
  /** Where `before` begins in the unchanged text. */
  readonly position: number;
  readonly before: string;
  readonly after: string;
}

export const ROOT = join(import.meta.dirname, "../../..");

export function sourceOf(file: string): string {
  return readFileSync(join(ROOT, file), "utf8");
}

export function withChanges(text: string, file: string, changes: readonly Change[]): string {
  const own = changes.filter((change) => change.file === file).sort((a, b) => b.position - a.position);
  for (const { position, before, after } of own) {
    text = text.slice(0, position) + after + text.slice(position + before.length);
  }
  return text;
}

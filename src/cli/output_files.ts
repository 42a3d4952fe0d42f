/** Writes several small files that belong together. */

import { renameSync, rmSync, writeFileSync } from "node:fs";
import { toNamespacedPath } from "node:path";

export interface OutputFile {
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

/**
 * Creates or replaces each of `files`. All are written under temporary names before any is renamed, so that a full disk
 * does not leave new files beside old ones.
 */
export function replaceAll(files: readonly OutputFile[]): void {
  // Under Wine, Bun cannot write to a relative path.
  const temporary = (path: string): string => toNamespacedPath(`${path}.${process.pid}.new`);
  try {
    for (const { path, text, mode } of files) {
      writeFileSync(temporary(path), text, { mode, flag: "wx", flush: true });
    }
    for (const { path } of files) renameSync(temporary(path), path);
  } finally {
    for (const { path } of files) rmSync(temporary(path), { force: true });
  }
}

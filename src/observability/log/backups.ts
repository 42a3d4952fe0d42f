/**
 * Old files of a rotated log. Their names hold the time of the rotation, as etcd's do: `server.log` becomes
 * `server-2026-12-17T12-25-11.042.log`, with `.gz` behind it once it is compressed.
 */
import { access } from "node:fs";
import { extname } from "node:path";
import { type AgesOf, COMPRESSED, type Rotation } from "./rotation.ts";

/** Returns an unused path for a rotated file. */
export async function newBackupPath(path: string, nowMs: number, hasLocalTime: boolean): Promise<string> {
  for (let timeMs = nowMs;; timeMs++) {
    const offsetMs = hasLocalTime ? -new Date(timeMs).getTimezoneOffset() * 60_000 : 0;
    const time = new Date(timeMs + offsetMs).toISOString().slice(0, -1).replaceAll(":", "-");
    const extension = extname(path);
    const backup = `${path.slice(0, path.length - extension.length)}-${time}${extension}`;
    if (!await exists(backup) && !await exists(backup + COMPRESSED)) return backup;
  }
}

function exists(path: string): Promise<boolean> {
  return new Promise((resolve) => access(path, (error) => resolve(!error)));
}

/**
 * Removes and compresses old files as `rotation` says. The code is imported on demand, so that a command that only logs
 * a line does not load compression.
 */
export async function tidyBackups(path: string, rotation: Rotation, agesOf: AgesOf): Promise<void> {
  await (await import("./tidy_backups.ts")).tidyBackups(path, rotation, agesOf);
}

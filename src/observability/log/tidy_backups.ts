/** Removes and compresses old log files after a rotation. */
import { createReadStream, createWriteStream } from "node:fs";
import { readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, extname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { type AgesOf, COMPRESSED, type Rotation } from "./rotation.ts";

const TIME = /^(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d\.\d{3})$/;

/**
 * Removes and compresses old files as `rotation` says. What cannot be done now is tried again after the next rotation.
 */
export async function tidyBackups(path: string, rotation: Rotation, agesOf: AgesOf): Promise<void> {
  const { ageMaxMs, backupsMax, isCompressed } = rotation;
  const found = await backupsOf(path, rotation.hasLocalTime);
  const agesMs = await agesOf(found.map(({ timeMs }) => timeMs));
  const backups = found.map((backup, i) => ({ ...backup, ageMs: agesMs[i] }))
    .sort((a, b) => a.ageMs - b.ageMs || b.timeMs - a.timeMs);
  for (const [position, backup] of backups.entries()) {
    try {
      if (position >= backupsMax || backup.ageMs > ageMaxMs) await rm(backup.path, { force: true });
      else if (isCompressed && !backup.path.endsWith(COMPRESSED)) await compress(backup.path);
    } catch {
      // The disk may be full, or the directory not writable. Logging continues regardless.
    }
  }
}

interface Backup {
  readonly path: string;
  readonly timeMs: number;
}

async function backupsOf(path: string, hasLocalTime: boolean): Promise<Backup[]> {
  const directory = dirname(path);
  const extension = extname(path);
  const prefix = `${basename(path, extension)}-`;
  const backups: Backup[] = [];
  for (const name of await readdir(directory).catch(() => [])) {
    const bare = name.endsWith(COMPRESSED) ? name.slice(0, -COMPRESSED.length) : name;
    if (!bare.startsWith(prefix) || !bare.endsWith(extension)) continue;
    const time = TIME.exec(bare.slice(prefix.length, bare.length - extension.length));
    if (time === null) continue;
    const timeMs = Date.parse(`${time[1]}T${time[2]}:${time[3]}:${time[4]}${hasLocalTime ? "" : "Z"}`);
    backups.push({ path: join(directory, name), timeMs });
  }
  return backups;
}

/** Replaces a file with a gzipped copy. A crash may leave the original and a partial copy, which a retry overwrites. */
async function compress(path: string): Promise<void> {
  const part = `${path}.part`;
  await pipeline(createReadStream(path), createGzip(), createWriteStream(part, { mode: 0o600 }));
  await rename(part, path + COMPRESSED);
  await rm(path);
}

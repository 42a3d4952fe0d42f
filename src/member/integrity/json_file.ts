/** Small JSON files that are replaced atomically. */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { writeAtomically } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import { TEMPORARY_PREFIX } from "../../storage/database.ts";

const SIZE_MAX = 4096;

/** Returns undefined unless the text is a JSON object. */
export function parseObject(text: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value as Record<string, unknown> : undefined;
  } catch {
    return undefined;
  }
}

/** Returns undefined unless the file holds a JSON object. Rejects with DiskError. */
export async function readJsonFile(disk: Disk, path: string): Promise<Record<string, unknown> | undefined> {
  const file = await disk.open(path);
  try {
    const bytes = new Uint8Array(SIZE_MAX);
    return parseObject(utf8Text(bytes.subarray(0, await file.read(bytes, 0))));
  } finally {
    await file.close();
  }
}

/** Durable once it resolves. Rejects with DiskError; the file then has either its old or its new content. */
export function writeJsonFile(disk: Disk, directory: string, name: string, value: object): Promise<void> {
  const content = utf8(`${JSON.stringify(value)}\n`);
  return writeAtomically(disk, `${directory}/${name}`, `${directory}/${TEMPORARY_PREFIX}-${name}`, content);
}

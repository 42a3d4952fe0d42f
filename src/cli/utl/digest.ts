/** The SHA-256 at the end of a saved snapshot: such a file is 32 bytes longer than a whole number of sectors. */

import { FILE_READ_SIZE } from "../../base/limits.ts";
import { equalBytes } from "../../base/bytes.ts";
import type { File } from "../../io/disk.ts";
import { systemCrypto } from "../../io/system/mod.ts";
import { failed } from "../../terminal/command_line/mod.ts";
import type { FileProgress } from "../file_progress.ts";
import { DIGEST_SIZE } from "../snapshot_file.ts";

const SECTOR_SIZE = 512;

export function hasDigest(fileSize: number): boolean {
  return fileSize % SECTOR_SIZE === DIGEST_SIZE;
}

/** Verifies the file's trailing SHA-256, if it has one. A mismatch throws a CommandError with etcdutl's text. */
export async function checkDigest(file: File, progress: FileProgress): Promise<void> {
  const size = await file.size();
  if (!hasDigest(size)) return;
  const expected = new Uint8Array(DIGEST_SIZE);
  await file.read(expected, size - DIGEST_SIZE);
  const found = await progress.reading("checking SHA-256", size, () => digestOf(file, size - DIGEST_SIZE));
  if (equalBytes(found, expected)) return;
  throw failed(`expected sha256 [${expected.join(" ")}], got [${found.join(" ")}]`);
}

/** The SHA-256 of the first `size` bytes. */
export async function digestOf(file: File, size: number): Promise<Uint8Array> {
  const hash = systemCrypto.sha256Stream();
  const block = new Uint8Array(Math.min(FILE_READ_SIZE, size));
  for (let position = 0; position < size;) {
    const count = await file.read(block.subarray(0, Math.min(block.length, size - position)), position);
    if (count === 0) throw failed(`${file.path} has become shorter while it was read`);
    hash.update(block.subarray(0, count));
    position += count;
  }
  return hash.digest();
}

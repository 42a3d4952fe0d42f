/** Encodes entries as a sequence of WAL records without a segment header. Backups store entries in this form. */

import type { Entry } from "../../cluster/raft/mod.ts";
import { damage } from "./error.ts";
import { RecordReader, RecordType, RecordWriter } from "./record.ts";
import { RecordScanner } from "./scanner.ts";

/** `size` is the initial size of the buffer. */
export function encodeEntries(entries: readonly Entry[], size: number): Uint8Array {
  const writer = new RecordWriter(0, size);
  for (const entry of entries) writer.entry(entry);
  return writer.bytes.subarray(0, writer.length);
}

/** Rejects with WalError unless `bytes` consists of whole entry records. The error gives `name` as the file. */
export async function decodeEntries(name: string, bytes: Uint8Array): Promise<Entry[]> {
  const entries: Entry[] = [];
  const records = new RecordReader();
  const scanner = new RecordScanner((type, _crc, start, end, offset) => {
    if (type !== RecordType.ENTRY) throw damage(name, offset, `a record of type ${type} among entries`);
    entries.push(records.entry(scanner.bytes, start, end));
  });
  const read = (target: Uint8Array, position: number): Promise<number> => {
    const part = bytes.subarray(position, position + target.length);
    target.set(part);
    return Promise.resolve(part.length);
  };
  const end = await scanner.scan({ path: name, read, size: () => Promise.resolve(bytes.length) }, 0, bytes.length);
  if (end !== bytes.length) throw damage(name, end, scanner.found ?? "zeros");
  return entries;
}

/**
 * A large append as a job for a stage, which encodes its records, computes their checksums and writes them. The job's
 * memory holds a copy of the entries, so a later change of the log cannot alter a write that has begun:
 *
 *     { type, term, index, size } for each entry, as 64-bit floats | the writer's buffered records | the entries' data
 */

import type { Entry, EntryType, HardState } from "../../cluster/raft/mod.ts";
import type { JobContext, StageJob } from "../../io/stages/mod.ts";
import { ENTRY_RECORD_OVERHEAD_MAX, RecordWriter, STATE_RECORD_SIZE_MAX } from "./record.ts";

const FIELDS_PER_ENTRY = 4;
const DESCRIPTION_SIZE = FIELDS_PER_ENTRY * Float64Array.BYTES_PER_ELEMENT;

export interface AppendInput {
  /** The offset in the file at which the records are written. */
  readonly position: number;
  /** The size of the records that were encoded before this append, and the running checksum after them. */
  readonly bufferedSize: number;
  readonly crc: number;
  readonly entryCount: number;
  /** The hard state that follows the entries. */
  readonly hardState: HardState | undefined;
}

export interface AppendOutput {
  /** The bytes that were written, and the running checksum after them. */
  readonly size: number;
  readonly crc: number;
}

/** An upper limit on the memory that `packAppend` needs, and on the bytes that the job writes. */
export function appendSizeMax(bufferedSize: number, entryCount: number, dataSize: number): number {
  const overhead = Math.max(ENTRY_RECORD_OVERHEAD_MAX, DESCRIPTION_SIZE);
  return bufferedSize + entryCount * overhead + dataSize + STATE_RECORD_SIZE_MAX;
}

/** Copies the writer's buffered records and the entries into `bytes`, the whole memory of the job. */
export function packAppend(bytes: Uint8Array, writer: RecordWriter, entries: readonly Entry[]): void {
  const fields = fieldsIn(bytes, entries.length);
  let at = fields.byteLength;
  bytes.set(writer.bytes.subarray(0, writer.length), at);
  at += writer.length;
  for (let i = 0, field = 0; i < entries.length; i++) {
    const { type, term, index, data } = entries[i];
    fields[field++] = type;
    fields[field++] = term;
    fields[field++] = index;
    fields[field++] = data.length;
    bytes.set(data, at);
    at += data.length;
  }
}

function fieldsIn(bytes: Uint8Array, entryCount: number): Float64Array {
  return new Float64Array(bytes.buffer, bytes.byteOffset, entryCount * FIELDS_PER_ENTRY);
}

/** The writer of each memory's jobs, whose buffer is reused. The jobs of one memory do not overlap. */
const writers = new WeakMap<Uint8Array, RecordWriter>();

async function append(input: AppendInput, { bytes, file }: JobContext): Promise<AppendOutput> {
  if (!writers.has(bytes)) writers.set(bytes, new RecordWriter(0, 0));
  const writer = writers.get(bytes)!;
  const fields = fieldsIn(bytes, input.entryCount);
  let at = fields.byteLength;
  writer.continueAfter(bytes.subarray(at, at += input.bufferedSize), input.crc);
  for (let field = 0; field < fields.length; field += FIELDS_PER_ENTRY) {
    const data = bytes.subarray(at, at += fields[field + 3]);
    writer.entry({ term: fields[field + 1], index: fields[field + 2], type: fields[field] as EntryType, data });
  }
  if (input.hardState !== undefined) writer.state(input.hardState);
  await file.writeDurable(writer.bytes.subarray(0, writer.length), input.position);
  return { size: writer.length, crc: writer.crc };
}

export const WAL_APPEND_JOB: StageJob<AppendInput, AppendOutput> = { name: "append to the WAL", run: append };

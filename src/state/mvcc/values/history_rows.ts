import type { HistoryChunk } from "../history_chunk.ts";
import type { RecordView } from "../record.ts";
import type { ValueFiles } from "./value_files.ts";
import type { Slabs } from "../slab.ts";

/** The part of History that its value cache and its loads use. */
export interface HistoryRows {
  readonly slabs: Slabs;
  readonly files: ValueFiles;
  readonly chunk: HistoryChunk;
  size: number;
  find(row: number): number;
  keyValueSize(chunk: HistoryChunk, position: number): number;
  readHeadAt(chunk: HistoryChunk, position: number, view: RecordView): void;
}

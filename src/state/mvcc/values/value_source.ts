import type { Load, LoadKind } from "./loads.ts";
import type { RecordForm } from "../types.ts";

/** What consumers need of a store to get values without blocking. See Store for each member. */
export interface ValueSource {
  readonly hasStubs: boolean;
  isInMemory(row: number): boolean;
  load(rows: ArrayLike<number>, kind: LoadKind, onDone: () => void): Load;
  recordSize(row: number, form: RecordForm): number;
  copyRecord(row: number, form: RecordForm, target: Uint8Array, offset: number): number;
}

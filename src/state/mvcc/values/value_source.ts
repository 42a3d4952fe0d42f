import type { Load, LoadKind } from "./loads.ts";
import type { RecordForm } from "../types.ts";

/** The part of Store that readers need to get values without blocking. Store documents each method. */
export interface ValueSource {
  readonly hasStubs: boolean;
  isInMemory(row: number): boolean;
  load(rows: ArrayLike<number>, kind: LoadKind, onDone: () => void): Load;
  prefetch(rows: Float64Array, start: number, end: number): void;
  recordSize(row: number, form: RecordForm): number;
  copyRecord(row: number, form: RecordForm, target: Uint8Array, offset: number): number;
}

/**
 * Encodes the responses of key-value operations as lists of parts. A part is either bytes, or a large result that stays
 * in the store until the transport can send it.
 */
import { varintSize, WIRE_BYTES, WireWriter } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import {
  DeleteRangeResponseField,
  type PutResponseField,
  RangeResponseField,
  ResponseHeaderField,
  ResponseOpField,
  TxnResponseField,
} from "../../gen/fields/etcdserverpb.ts";
import { RESPONSE_COPY_SIZE_MAX } from "./limits.ts";
import { DeferredCopy, type RangeJob, RECORD_FULL, type Store } from "../mvcc/mod.ts";
import type { PartSource } from "../../transport/wire/mod.ts";
import type { BodyPart, StepBudget } from "./outcome.ts";

// Compilation fails here if a response gets a new field. That field must be encoded, and also counted in the sizes at
// the end of this file.
true satisfies Handles<typeof RangeResponseField, "header" | "kvs" | "more" | "count">;
true satisfies Handles<typeof PutResponseField, "header" | "prevKv">;
true satisfies Handles<typeof DeleteRangeResponseField, "header" | "deleted" | "prevKvs">;
true satisfies Handles<typeof TxnResponseField, "header" | "succeeded" | "responses">;
true satisfies Handles<typeof ResponseOpField, "responseRange" | "responsePut" | "responseDeleteRange" | "responseTxn">;

/** The records that a read has found. A response copies them from the store at once, or piece by piece. */
export interface FoundRange extends PartSource {
  /** The store's revision at the time, for the response header. */
  readonly headerRevision: number;
  readonly rowCount: number;
  /** Whether a limit has cut the result. */
  readonly more: boolean;
  /** The number of keys in the range, regardless of the limit. */
  readonly count: number;
  /** A copy of the key at a position of the result. */
  key(position: number): Uint8Array;
  /** Copies all records and returns the offset after them. */
  copyAll(target: Uint8Array, offset: number): number;
  /** Whether all values are in memory. If not, use `copyLater`, because `copyAll` would block on the disk. */
  readonly isInMemory: boolean;
  copyLater(): DeferredCopy;
  /** Marks the result as streamed at a client's pace, so that a compaction does not wait for it indefinitely. */
  leaveToClient(): void;
  close(): void;
}

/** The part of FoundRange that is needed to copy a small result at once. */
export type SmallRange = Pick<FoundRange, "headerRevision" | "size" | "more" | "count" | "copyAll" | "close">;

/** The result of a nested transaction. Those of its operations follow it, and are counted in `size` as they do. */
interface NestedResult {
  readonly kind: "txn";
  readonly succeeded: boolean;
  readonly parent: NestedResult | undefined;
  size: number;
}

/** The result of one operation of a transaction; `size` is that of its encoded response. */
type OperationResult =
  | { readonly kind: "range"; readonly revision: number; readonly job: RangeJob; readonly size: number }
  | { readonly kind: "put"; readonly revision: number; readonly prevKv: RangeJob | undefined; readonly size: number }
  | { readonly kind: "delete"; readonly revision: number; readonly deleted: DeletedResult; readonly size: number }
  | NestedResult;

export interface DeletedResult {
  readonly deleted: number;
  /** The deleted records; undefined when not asked for. */
  readonly prevKvs: RangeJob | undefined;
}

const OPERATION_FIELD = {
  range: ResponseOpField.responseRange,
  put: ResponseOpField.responsePut,
  delete: ResponseOpField.responseDeleteRange,
  txn: ResponseOpField.responseTxn,
} as const;

/** Collects the results of a transaction's operations in order, and encodes them as a TxnResponse without its header. */
export class TxnBody {
  readonly #writer = new PartWriter();
  readonly #results: OperationResult[] = [];
  #hasBegun = false;
  #nested: NestedResult | undefined = undefined;
  #encodedCount = 0;

  /** Begins the outermost transaction, or else a nested one. */
  begin(succeeded: boolean): void {
    if (!this.#hasBegun) this.#writer.succeeded(succeeded);
    else {
      // etcd leaves the header of a nested transaction empty, yet present.
      this.#nested = { kind: "txn", succeeded, parent: this.#nested, size: headerSize(0) + (succeeded ? 2 : 0) };
      this.#results.push(this.#nested);
    }
    this.#hasBegun = true;
  }

  end(): void {
    const nested = this.#nested;
    if (nested === undefined) return;
    this.#nested = nested.parent;
    this.#count(nested);
  }

  /** `revision` goes in the header of the operation's response. */
  addRange(revision: number, job: RangeJob): void {
    this.#add({ kind: "range", revision, job, size: headerSize(revision) + rangeBodySize(job) });
  }

  /** `prevKv` is the finished read of the key's previous record, which has found one record or none. */
  addPut(revision: number, prevKv: RangeJob | undefined): void {
    this.#add({ kind: "put", revision, prevKv, size: headerSize(revision) + (prevKv?.size ?? 0) });
  }

  addDelete(revision: number, deleted: DeletedResult): void {
    this.#add({ kind: "delete", revision, deleted, size: headerSize(revision) + deletedSize(deleted) });
  }

  /** Encodes the results once all have been added. Returns false if `pace` ends the step before the last. */
  encode(pace: StepBudget): boolean {
    while (this.#encodedCount < this.#results.length) {
      if (pace.countOperation()) return false;
      const result = this.#results[this.#encodedCount++];
      this.#writer.operation(result);
      pace.spend(Math.min(result.size, RESPONSE_COPY_SIZE_MAX) >> 8);
    }
    return true;
  }

  finish(): BodyPart[] {
    return this.#writer.finish();
  }

  #add(result: OperationResult): void {
    this.#results.push(result);
    this.#count(result);
  }

  #count(result: OperationResult): void {
    if (this.#nested === undefined) return;
    const size = operationSize(result);
    this.#nested.size += 1 + varintSize(size) + size;
  }
}

/** RangeResponse without its header. */
export function rangeBody(found: FoundRange): BodyPart[] {
  const writer = new PartWriter();
  writer.rangeBody(found);
  return writer.finish();
}

/** Appends a small range's RangeResponse, without its header, to `writer`, and closes the range. */
export function writeSmallRange(writer: WireWriter, found: SmallRange): void {
  copyRecords(writer, found);
  writer.boolField(RangeResponseField.more, found.more);
  writer.integerField(RangeResponseField.count, found.count);
}

/** Bytes reserved for the fields `more` and `count`, so that the writer does not double its buffer for them. */
const RANGE_END_SIZE_MAX = 16;

function copyRecords(writer: WireWriter, found: SmallRange): void {
  writer.reserve(found.size + RANGE_END_SIZE_MAX);
  writer.position = found.copyAll(writer.bytes, writer.position);
  found.close();
}

/** DeleteRangeResponse without its header. */
export function deletedBody(deleted: DeletedResult): BodyPart[] {
  const writer = new PartWriter();
  writer.deletedBody(deleted);
  return writer.finish();
}

/** PutResponse without its header. */
export function previousBody(store: Store, row: number): BodyPart[] {
  if (store.hasStubs && !store.isInMemory(row)) return [partOf(DeferredCopy.of(store, [row], "scan"))];
  const bytes = new Uint8Array(store.recordSize(row, RECORD_FULL));
  store.copyRecord(row, RECORD_FULL, bytes, 0);
  return [bytes];
}

function partOf(copy: DeferredCopy): BodyPart {
  return copy.isComplete ? copy.bytes : copy;
}

const PART_COPY_SIZE_MAX = 256;
/** This holds the response to a transaction of one put. An array of 256 bytes takes five times as long to allocate. */
const PART_SIZE_MIN = 32;

/** Builds the parts of a response. Bytes accumulate in one buffer until a streamed or deferred part interrupts them. */
class PartWriter {
  readonly #parts: BodyPart[] = [];
  #writer = new WireWriter(PART_SIZE_MIN);

  finish(): BodyPart[] {
    this.#cut();
    return this.#parts;
  }

  rangeBody(found: FoundRange): void {
    this.#records(found);
    this.#writer.boolField(RangeResponseField.more, found.more);
    this.#writer.integerField(RangeResponseField.count, found.count);
  }

  deletedBody(deleted: DeletedResult): void {
    this.#writer.integerField(DeleteRangeResponseField.deleted, deleted.deleted);
    if (deleted.prevKvs !== undefined) this.#records(deleted.prevKvs);
  }

  succeeded(hasSucceeded: boolean): void {
    this.#writer.boolField(TxnResponseField.succeeded, hasSucceeded);
  }

  /** Writes an element of a TxnResponse's `responses`. Of a nested transaction, it writes only the beginning. */
  operation(result: OperationResult): void {
    const writer = this.#writer;
    writer.tag(TxnResponseField.responses, WIRE_BYTES);
    writer.varint(operationSize(result));
    writer.tag(OPERATION_FIELD[result.kind], WIRE_BYTES);
    writer.varint(result.size);
    this.#header(result.kind === "txn" ? 0 : result.revision);
    if (result.kind === "txn") this.succeeded(result.succeeded);
    else if (result.kind === "range") this.rangeBody(result.job);
    else if (result.kind === "delete") this.deletedBody(result.deleted);
    else if (result.prevKv !== undefined) this.#records(result.prevKv);
  }

  #header(revision: number): void {
    this.#writer.tag(TxnResponseField.header, WIRE_BYTES);
    this.#writer.varint(revision === 0 ? 0 : 1 + varintSize(revision));
    this.#writer.integerField(ResponseHeaderField.revision, revision);
  }

  /** Copies and closes a small result. A large one stays in the store until the transport can send it. */
  #records(found: FoundRange): void {
    if (found.size > RESPONSE_COPY_SIZE_MAX) {
      this.#cut();
      found.leaveToClient();
      this.#parts.push(found);
      return;
    }
    if (found.isInMemory) return copyRecords(this.#writer, found);
    this.#cut();
    this.#parts.push(partOf(found.copyLater()));
    found.close();
  }

  #cut(): void {
    if (this.#writer.position === 0) return;
    // Copy a small part. A view would cost more, because the runtime first moves a small array to an ArrayBuffer.
    const isSmall = this.#writer.position <= PART_COPY_SIZE_MAX;
    this.#parts.push(isSmall ? this.#writer.finish() : this.#writer.view());
    if (isSmall) this.#writer.reset();
    else this.#writer = new WireWriter(PART_SIZE_MIN);
  }
}

/** Returns the size of a ResponseHeader that has only a revision, including its tag and length. */
function headerSize(revision: number): number {
  return revision === 0 ? 2 : 3 + varintSize(revision);
}

function rangeBodySize(job: RangeJob): number {
  return job.size + (job.more ? 2 : 0) + (job.count === 0 ? 0 : 1 + varintSize(job.count));
}

function deletedSize({ deleted, prevKvs }: DeletedResult): number {
  return (deleted === 0 ? 0 : 1 + varintSize(deleted)) + (prevKvs?.size ?? 0);
}

/** Returns the size of a ResponseOp without its own tag and length. */
function operationSize(operation: OperationResult): number {
  return 1 + varintSize(operation.size) + operation.size;
}

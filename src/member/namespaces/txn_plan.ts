/** What a transaction may do to each tenant, found before it is known which branches it takes. */
import { putCost, StepBudget } from "../../state/apply/mod.ts";
import { compareBytes, EMPTY_BYTES, latin1, startsWith } from "../../base/bytes.ts";
import type { Steps } from "../../base/steps.ts";
import { NO_ROW, RecordView, type Store } from "../../state/mvcc/mod.ts";
import {
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeTxnRequest,
  type DeleteRangeRequest,
  type PutRequest,
  RaftOperation,
  type RequestOp,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import { DEFINITIONS_PREFIX } from "./definition.ts";
import { type Directory, sizeOf } from "./directory.ts";
import type { AccessKind } from "./permissions.ts";
import { reachesInto } from "./ranges.ts";
import { type Growth, NO_GROWTH, type Tenant } from "./tenant.ts";

/**
 * The bytes that a transaction's range deletes free are subtracted from those that its puts add. At most this many keys
 * and ranges are examined to find the freed bytes.
 */
const CREDIT_ENTRIES_MAX = 4096;
const CREDIT_RANGES_MAX = 16;

/** How much a transaction may add to the usage of one tenant. */
export interface Touch extends Growth {
  /** Any key of the tenant. */
  readonly key: Uint8Array;
}

/** The parts of a transaction, keyed by the tenant's prefix in Latin-1. */
type Touches = Map<string, Touch>;

const record = new RecordView();

export function growthOfPut(store: Store, put: PutRequest): Growth {
  return growthOver(store, store.getRow(put.key, 0), put);
}

function growthOver(store: Store, row: number, put: PutRequest): Growth {
  const { key, value, ignoreValue } = put;
  if (row !== NO_ROW) store.readHead(row, record);
  const historySize = row === NO_ROW ? 0 : sizeOf(record);
  // A put with `ignoreValue` does not change the live size: it stores the old value again, or fails if there is none.
  const size = ignoreValue ? 0 : key.length + value.length - historySize;
  const cost = putCost(put) + (ignoreValue ? historySize : 0);
  const keyCount = row === NO_ROW && !ignoreValue ? 1 : 0;
  return { size, keyCount, grossSize: Math.max(0, size), grossKeyCount: keyCount, historySize, cost };
}

/** Decodes the body of a put, a delete or a transaction as a transaction with the same effect. */
export function asTransaction(operation: number, body: Uint8Array): TxnRequest {
  if (operation === RaftOperation.TXN) return decodeTxnRequest(body);
  const only: RequestOp = operation === RaftOperation.PUT
    ? { kind: "put", put: decodePutRequest(body) }
    : { kind: "delete", delete: decodeDeleteRangeRequest(body) };
  return { compare: [], success: [only], failure: [] };
}

export function isDefinitionKey(key: Uint8Array): boolean {
  return startsWith(key, DEFINITIONS_PREFIX);
}

/** Whether any branch of a transaction puts a namespace definition. */
export function putsDefinition({ success, failure }: TxnRequest): boolean {
  return success.some(isPutOfDefinition) || failure.some(isPutOfDefinition);
}

function isPutOfDefinition(operation: RequestOp): boolean {
  if (operation.kind === "txn") return putsDefinition(operation.txn);
  return operation.kind === "put" && isDefinitionKey(operation.put.key);
}

/** Whether a delete may remove namespace definitions. It cannot while none are stored. */
export function deletesDefinitions(directory: Directory, { key, rangeEnd }: DeleteRangeRequest): boolean {
  return directory.stored.size > 0 && reachesInto(key, rangeEnd, DEFINITIONS_PREFIX);
}

export class TxnPlan {
  touches: readonly Touch[] = [];
  changesDefinitions = false;
  /** A read-only tenant in which the transaction may delete. */
  readOnly: Tenant | undefined = undefined;
  /** False if the caller lacks a permission, so that the transaction will be denied when it is applied. */
  isPermitted = true;
  readonly #directory: Directory;
  readonly #may: (kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array) => boolean;
  readonly #pace = new StepBudget();
  #frees = false;
  #doesMore = false;
  /** Rows whose removal has already been subtracted in the current top-level branch. */
  readonly #credited = new Set<number>();
  #creditEntriesLeft = CREDIT_ENTRIES_MAX;
  #creditRangesLeft = CREDIT_RANGES_MAX;
  /** Whether the transaction has puts. Only then is it worth measuring what its deletes free. */
  readonly #hasPuts: boolean;

  constructor(
    directory: Directory,
    may: (kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array) => boolean,
    hasPuts: boolean,
  ) {
    this.#hasPuts = hasPuts;
    this.#directory = directory;
    this.#may = may;
  }

  /**
   * Whether the transaction deletes or shrinks keys, and otherwise reads only single keys, like Kubernetes' deletes.
   */
  get onlyFrees(): boolean {
    return this.#frees && !this.#doesMore;
  }

  *read(request: TxnRequest): Steps<void> {
    this.touches = [...(yield* this.#txn(request, true)).values()];
  }

  /** Returns, for each tenant, the larger growth of the two branches. */
  *#txn({ compare, success, failure }: TxnRequest, isTop: boolean): Steps<Touches> {
    const touches = yield* this.#branch(success);
    if (isTop) this.#credited.clear();
    const others = yield* this.#branch(failure);
    for (const [id, { key }] of others) if (!touches.has(id)) touches.set(id, emptyTouch(key));
    for (const [id, touch] of touches) {
      const other = others.get(id) ?? emptyTouch(touch.key);
      touch.size = Math.max(touch.size, other.size);
      touch.keyCount = Math.max(touch.keyCount, other.keyCount);
      touch.grossSize = Math.max(touch.grossSize, other.grossSize);
      touch.grossKeyCount = Math.max(touch.grossKeyCount, other.grossKeyCount);
      touch.historySize = Math.max(touch.historySize, other.historySize);
      touch.cost = Math.max(touch.cost, other.cost);
      if (this.#pace.countOperation()) yield;
    }
    for (const { key, rangeEnd } of compare) {
      this.#touch(touches, "read", key, rangeEnd);
      if (this.#pace.countOperation()) yield;
    }
    return touches;
  }

  *#branch(operations: readonly RequestOp[]): Steps<Touches> {
    const touches: Touches = new Map();
    for (const operation of operations) {
      if (operation.kind === "put") this.#put(touches, operation.put);
      else if (operation.kind === "delete") this.#delete(touches, operation.delete);
      else if (operation.kind === "range") {
        this.#doesMore ||= operation.range.rangeEnd.length > 0;
        this.#touch(touches, "read", operation.range.key, operation.range.rangeEnd);
      } else if (operation.kind === "txn") {
        for (const [id, nested] of yield* this.#txn(operation.txn, false)) {
          const touch = touches.get(id);
          if (touch === undefined) touches.set(id, nested);
          else add(touch, nested);
        }
      }
      if (this.#pace.countOperation()) yield;
    }
    return touches;
  }

  #put(touches: Touches, put: PutRequest): void {
    this.changesDefinitions ||= isDefinitionKey(put.key);
    if (put.prevKv) this.isPermitted &&= this.#may("read", put.key, EMPTY_BYTES);
    const touch = this.#touch(touches, "write", put.key, EMPTY_BYTES);
    if (touch === undefined) {
      this.#doesMore = true;
      return;
    }
    const { store } = this.#directory;
    const row = store.getRow(put.key, 0);
    const growth = growthOver(store, row, put);
    if (growth.size < 0) this.#frees = true;
    else this.#doesMore = true;
    add(touch, growth.size >= 0 || this.#credit(row) ? growth : { ...growth, size: 0 });
  }

  #delete(touches: Touches, request: DeleteRangeRequest): void {
    const { key, rangeEnd } = request;
    const { store } = this.#directory;
    this.#frees = true;
    this.changesDefinitions ||= deletesDefinitions(this.#directory, request);
    this.readOnly ??= this.#directory.readOnlyIn(key, rangeEnd);
    if (request.prevKv) this.isPermitted &&= this.#may("read", key, rangeEnd);
    const touch = this.#touch(touches, "write", key, rangeEnd);
    if (touch === undefined || !this.#hasPuts) return;
    const rows = rangeEnd.length === 0 ? [store.getRow(key, 0)] : this.#rowsOf(request);
    const prefix = this.#directory.find(key)!.tenantPrefix(key);
    for (const row of rows) {
      if (row === NO_ROW || !this.#credit(row)) continue;
      store.readHead(row, record);
      const deleted = record.bytes.subarray(record.keyStart, record.keyEnd);
      // Skip the keys of other tenants, which the range may include.
      const other = this.#directory.find(deleted)?.tenantPrefix(deleted);
      if (other === undefined || compareBytes(other, prefix) !== 0) continue;
      touch.size -= sizeOf(record);
      touch.keyCount--;
    }
  }

  #rowsOf({ key, rangeEnd }: DeleteRangeRequest): number[] {
    if (this.#creditRangesLeft-- <= 0) return [];
    const left = this.#creditEntriesLeft;
    const rows = this.#directory.store.liveRows(key, rangeEnd, left, left);
    this.#creditEntriesLeft -= rows.length;
    // Charge this step's work budget for the whole scan limit, not only for the rows found, since skipping tombstones
    // takes time too.
    this.#pace.spend(left);
    return rows;
  }

  #credit(row: number): boolean {
    if (this.#credited.has(row)) return false;
    this.#credited.add(row);
    return true;
  }

  /**
   * Records whether access to a key range is permitted, and returns the entry in `touches` for the tenant in which the
   * range begins, adding it if needed. Returns undefined if the range begins outside all namespaces.
   */
  #touch(touches: Touches, kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array): Touch | undefined {
    if (this.#directory.namespaces.length === 0) return undefined;
    this.isPermitted &&= this.#may(kind, key, rangeEnd);
    const namespace = this.#directory.find(key);
    if (namespace === undefined) return undefined;
    const id = namespace.definition.isEach ? latin1(namespace.tenantPrefix(key)) : namespace.rest.id;
    let touch = touches.get(id);
    if (touch === undefined) touches.set(id, touch = emptyTouch(key));
    return touch;
  }
}

function emptyTouch(key: Uint8Array): Touch {
  return { key, ...NO_GROWTH };
}

function add(sum: Growth, growth: Growth): void {
  sum.size += growth.size;
  sum.keyCount += growth.keyCount;
  sum.grossSize += growth.grossSize;
  sum.grossKeyCount += growth.grossKeyCount;
  sum.historySize += growth.historySize;
  sum.cost += growth.cost;
}

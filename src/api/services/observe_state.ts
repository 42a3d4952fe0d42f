/**
 * The first phase of an Observe call: it confirms the client's position (its resume token), or else sends the current
 * keys and values in pages.
 */
import { EMPTY_BYTES, successor } from "../../base/bytes.ts";
import { PAGE_SIZE_MAX } from "../../base/range_request.ts";
import { WireWriter } from "../../base/varint.ts";
import { RangeResponseField } from "../../gen/fields/etcdserverpb.ts";
import { ObserveResponseField } from "../../gen/fields/keelson.v1.ts";
import type { Caller, ReadError, StateFacade } from "../../member/mod.ts";
import type { FoundRange, SmallRange } from "../../state/apply/mod.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { StreamCall } from "../../transport/rpc/call/mod.ts";
import { decodeRangeRequest, Parts, type RangeRequest } from "../../transport/wire/mod.ts";
import { fromRead, fromRefusal } from "../errors.ts";
import { fail, isCopied } from "../response.ts";
import { type Observation, withStandardCode } from "./observe_call.ts";

// Stored records include their field tag, so both messages must use the same field number.
`${ObserveResponseField.entries}` as const satisfies `${RangeResponseField.kvs}`;

const PAGE_LENGTH_MAX = 1000;

/** One buffer for all small pages: a call copies a message before the next one is written. */
const scratch = new WireWriter(4096);

export class ObservedState {
  readonly #facade: StateFacade;
  readonly #caller: Caller;
  readonly #call: StreamCall;
  readonly #observation: Observation;
  readonly #onSynced: (revision: number) => void;

  /**
   * `onSynced` is called once the client has a complete state, with that state's revision. It is not called if the call
   * ends first.
   */
  constructor(
    facade: StateFacade,
    caller: Caller,
    call: StreamCall,
    observation: Observation,
    onSynced: (revision: number) => void,
  ) {
    this.#facade = facade;
    this.#caller = caller;
    this.#call = call;
    this.#observation = observation;
    this.#onSynced = onSynced;
  }

  /**
   * The first read is linearizable, so that a lagging member does not mistake a valid position for a future one. That
   * read also checks the permission for the whole range before anything is sent. All reads together count as one
   * request against the tenant's rate limit.
   */
  start(position: string): void {
    const { range: { key, rangeEnd }, positions } = this.#observation;
    const refusal = this.#facade.namespaces.admitRead(this.#caller, this.#call, key, rangeEnd);
    if (refusal !== undefined) return fail(this.#call, fromRefusal(refusal));
    const revision = positions.revisionOf(position);
    this.#inTurn(() => revision === undefined ? this.#readPage(key, 0) : this.#resume(revision));
  }

  #resume(revision: number): void {
    const { range, positions } = this.#observation;
    this.#read({ revision, countOnly: true }, (found, held) => {
      if (found === "compacted" || found === "future_revision") return this.#readPage(range.key, 0);
      if (typeof found === "string") return this.#fail(found);
      found.close();
      held?.end();
      this.#whenFlowing(this.#call.send(positions.progress(revision)), () => this.#onSynced(revision));
    });
  }

  /** `knownRevision` is 0 for the first page. Later pages are read at the first page's revision. */
  #readPage(key: Uint8Array, knownRevision: number): void {
    const { positions, isSelfContained } = this.#observation;
    const isFirst = knownRevision === 0;
    const page = {
      key,
      revision: knownRevision,
      serializable: !isFirst,
      limit: PAGE_LENGTH_MAX,
      sizeMax: PAGE_SIZE_MAX,
    };
    this.#read(page, (found, held) => {
      if (typeof found === "string") return this.#fail(found);
      const revision = knownRevision || found.headerRevision;
      const nextKey = found.more ? keyAfter(found as FoundRange) : undefined;
      // Pages normally omit the revision, so that equal pages can share one encoding even while other keys are written.
      scratch.reset();
      if (isSelfContained && nextKey === undefined) scratch.raw(positions.synced(revision));
      else if (isSelfContained) scratch.integerField(ObserveResponseField.revision, revision);
      scratch.boolField(ObserveResponseField.reset, isFirst);
      const isFlowing = this.#sendPage(scratch, found, held);
      if (nextKey !== undefined) return this.#whenFlowing(isFlowing, () => this.#readPage(nextKey, revision));
      const takesMore = isSelfContained ? isFlowing : this.#call.send(positions.synced(revision));
      this.#whenFlowing(takesMore, () => this.#onSynced(revision));
    });
  }

  #read(options: Partial<RangeRequest>, settle: Parameters<StateFacade["range"]>[3]): void {
    const request = Object.assign(decodeRangeRequest(EMPTY_BYTES), this.#observation.range, options);
    this.#facade.range(this.#caller, this.#call, request, settle);
  }

  #sendPage(head: WireWriter, found: SmallRange, held: Reservation | undefined): boolean {
    if (held !== undefined && !isCopied(this.#call, found as FoundRange)) {
      (found as FoundRange).leaveToClient();
      return this.#call.sendBody(new Parts([head.finish(), found as FoundRange], held));
    }
    head.reserve(found.size);
    head.position = found.copyAll(head.bytes, head.position);
    found.close();
    const isFlowing = this.#call.send(head.view());
    held?.end();
    return isFlowing;
  }

  /**
   * Runs `next` once the call has no backpressure. The next page is read only then, so that no page is held in memory
   * for a client that has stopped reading.
   */
  #whenFlowing(isFlowing: boolean, next: () => void): void {
    if (isFlowing && !this.#call.deferIfCrowded?.()) return this.#inTurn(next);
    this.#call.onDrain(() => {
      this.#call.onDrain(ignore);
      this.#inTurn(next);
    });
  }

  /** Runs `next` as a job that is charged to the client's CPU time, because thousands of reads may complete at once. */
  #inTurn(next: () => void): void {
    this.#facade.runJob({ step: () => (this.#call.isClosed || next(), "done") }, this.#call.budget.time);
  }

  #fail(error: ReadError): void {
    fail(this.#call, withStandardCode(fromRead(error)));
  }
}

function keyAfter(found: FoundRange): Uint8Array {
  return successor(found.key(found.rowCount - 1));
}

function ignore(): void {}

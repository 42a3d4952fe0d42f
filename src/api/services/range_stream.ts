import type { Handles } from "../../base/handles.ts";
import { successor } from "../../base/bytes.ts";
import type { RangeOptions } from "../../base/range_request.ts";
import { WIRE_BYTES, WireWriter } from "../../base/varint.ts";
import { RangeResponseField, RangeStreamResponseField } from "../../gen/fields/etcdserverpb.ts";
import type { Caller, StateFacade } from "../../member/mod.ts";
import type { FoundRange } from "../../state/apply/mod.ts";
import { Reservation, Use } from "../../transport/admission/mod.ts";
import { retryWithRoom, type StreamCall } from "../../transport/rpc/call/mod.ts";
import { type Part, Parts, type RangeRequest, SortTarget } from "../../transport/wire/mod.ts";
import { fromRead } from "../errors.ts";
import { fail } from "../response.ts";

// This fails to compile when a range option is added. Every chunk is read with a copy of the request, so this file must
// handle any new option that applies to the range as a whole.
true satisfies Handles<
  RangeOptions,
  "key" | "rangeEnd" | "revision" | "limit" | "sizeMax" | "sortOrder" | "sortTarget" | "keysOnly" | "countOnly"
>;
true satisfies Handles<typeof RangeStreamResponseField, "rangeResponse">;
true satisfies Handles<typeof RangeResponseField, "header" | "kvs" | "more" | "count">;

/** The number of keys in the first chunk. The limit for later chunks adapts to the size of the responses. */
const FIRST_CHUNK_LIMIT = 10;

/**
 * One range sent in chunks, all at the revision of the first. Only the last chunk carries header, more and count, so
 * that all of them merged are the response of Range.
 */
export class RangeStream {
  readonly #facade: StateFacade;
  readonly #caller: Caller;
  /** The size that a chunk aims at. */
  readonly #chunkSize: number;
  readonly #call: StreamCall;
  readonly #limit: number;
  /**
   * As in Range, a sort target without a sort order still sorts, which needs the whole range in one chunk. etcd sorts
   * and limits each chunk separately, and so loses keys if there are more than ten.
   */
  readonly #isSorted: boolean;
  /** The request for the next chunk. Chunks after the first are serializable reads at the first chunk's revision. */
  #request: RangeRequest;
  #chunkLimit: number;
  #headerRevision = 0;
  #count = 0;

  constructor(facade: StateFacade, caller: Caller, call: StreamCall, request: RangeRequest, chunkSize: number) {
    this.#facade = facade;
    this.#caller = caller;
    this.#chunkSize = chunkSize;
    this.#call = call;
    this.#request = request;
    this.#isSorted = request.sortTarget !== SortTarget.KEY;
    this.#limit = request.limit === 0 ? Infinity : request.limit;
    this.#chunkLimit = this.#isSorted ? request.limit : Math.min(FIRST_CHUNK_LIMIT, this.#limit);
  }

  next(held: Reservation = new Reservation(this.#call.budget, Use.RESULT)): void {
    const { countOnly } = this.#request;
    this.#read(held, countOnly ? 0 : this.#chunkLimit, countOnly, (found) => this.#send(held, found));
  }

  #read(held: Reservation, limit: number, countOnly: boolean, onFound: (found: FoundRange) => void): void {
    // `#send` adds up the keys of the chunks, so the MVCC store has to count only for a count-only or sorted read.
    const withCount = countOnly || this.#isSorted;
    const request = { ...this.#request, limit, countOnly };
    this.#facade.rangePart(this.#caller, this.#call, request, { withCount, held }, (found) => {
      if (typeof found !== "string") return onFound(found);
      // Only the read of a chunk can run out of memory. A count-only read holds none.
      if (found === "response_too_large" && retryWithRoom(this.#call, held, this.#facade, (room) => this.next(room))) {
        return;
      }
      fail(this.#call, fromRead(found));
    });
  }

  #send(held: Reservation, found: FoundRange): void {
    if (this.#headerRevision === 0) {
      this.#headerRevision = found.headerRevision;
      const revision = this.#request.revision > 0 ? this.#request.revision : found.headerRevision;
      this.#request = { ...this.#request, revision, serializable: true };
    }
    if (this.#request.countOnly) return this.#sendLast(held, undefined, false, found.count);
    if (this.#isSorted) return this.#sendLast(held, found, found.more, found.count);
    this.#count += found.rowCount;
    const { more, rowCount } = found;
    if (!more) return this.#sendLast(held, found, false, this.#count);
    this.#request = { ...this.#request, key: successor(found.key(rowCount - 1)) };
    if (this.#count >= this.#limit) {
      // The request's limit is reached. Count the remaining keys without sending them.
      this.#read(held, 0, true, (rest) => this.#sendLast(held, found, true, this.#count + rest.count));
      return;
    }
    const { size } = found;
    if (size < this.#chunkSize / 2) this.#chunkLimit *= 2;
    else if (size > this.#chunkSize * 2) this.#chunkLimit = Math.max(1, Math.floor(this.#chunkLimit / 2));
    this.#chunkLimit = Math.min(this.#chunkLimit, this.#limit - this.#count);
    const isRoom = this.#call.sendBody(new Parts(chunkParts(found, new WireWriter()), held));
    if (isRoom) this.#facade.runJob({ step: () => (this.next(), "done") }, this.#call.budget.time);
    else this.#call.onDrain(() => this.next());
  }

  #sendLast(held: Reservation, found: FoundRange | undefined, more: boolean, count: number): void {
    const header = new WireWriter();
    this.#facade.writeHeader(header, this.#headerRevision);
    const trailer = new WireWriter();
    trailer.boolField(RangeResponseField.more, more);
    trailer.integerField(RangeResponseField.count, count);
    this.#call.sendBody(new Parts(chunkParts(found, header, trailer), held));
    this.#call.end();
  }
}

/** A RangeStreamResponse whose RangeResponse consists of the given header, records and trailing fields. */
function chunkParts(found: FoundRange | undefined, header: WireWriter, trailer?: WireWriter): Part[] {
  const start = new WireWriter(16);
  start.tag(RangeStreamResponseField.rangeResponse, WIRE_BYTES);
  start.varint(header.position + (found?.size ?? 0) + (trailer?.position ?? 0));
  start.raw(header.view());
  const parts: Part[] = [start.view()];
  if (found !== undefined) {
    found.leaveToClient();
    parts.push(found);
  }
  if (trailer !== undefined) parts.push(trailer.view());
  return parts;
}

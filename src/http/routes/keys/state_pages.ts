/** The state with which a watch begins, as text that all streams with equal entries share. */

import { fromBinary } from "@bufbuild/protobuf";
import { assert } from "../../../base/assert.ts";
import { concatBytes, successor, utf8 } from "../../../base/bytes.ts";
import { RangeResponseSchema } from "../../../gen/etcdserverpb/kv_pb.ts";
import { sharedEncoding, splitRange } from "../../call/mod.ts";
import { stateMessageEnd, stateMessageStarts } from "./events.ts";

export interface StatePage {
  readonly text: Uint8Array;
  readonly revision: bigint;
  /** Where the next page begins. Undefined: this is the last. */
  readonly nextKey: Uint8Array | undefined;
}

/** `response` is a RangeResponse. `revision` is the one that was requested, if any. */
export function statePageOf(response: Uint8Array, revision: bigint | undefined): StatePage {
  const { header, rest } = splitRange(response);
  revision ??= fromBinary(RangeResponseSchema, header).header?.revision;
  assert(revision !== undefined, "a range has a header");
  return sharedEncoding(ENTRIES, rest).pageAt(revision);
}

const ENTRIES = { encode: (response: Uint8Array): EncodedEntries => new EncodedEntries(response) };

/** The entries of a page as JSON. At another revision they are only copied. */
class EncodedEntries {
  /** Includes the text of `#lastPage`. */
  readonly byteLength: number;
  readonly #starts: readonly Uint8Array[];
  readonly #nextKey: Uint8Array | undefined;
  /** Paused clients count one buffer once. */
  #lastPage: StatePage | undefined = undefined;

  constructor(response: Uint8Array) {
    const { kvs, more } = fromBinary(RangeResponseSchema, response);
    this.#starts = stateMessageStarts(kvs).map((text) => utf8(text));
    this.#nextKey = more ? successor(kvs[kvs.length - 1].key) : undefined;
    this.byteLength = 2 * this.#starts.reduce((sum, { length }) => sum + length, 0);
  }

  pageAt(revision: bigint): StatePage {
    if (this.#lastPage?.revision === revision) return this.#lastPage;
    const end = utf8(stateMessageEnd(revision)), text = concatBytes(this.#starts.flatMap((start) => [start, end]));
    return this.#lastPage = { text, revision, nextKey: this.#nextKey };
  }
}

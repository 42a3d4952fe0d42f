/** Converts a whole Observe message to Server-Sent Events. */

import { fromBinary } from "@bufbuild/protobuf";
import { concatBytes, utf8 } from "../../../base/bytes.ts";
import { WireReader } from "../../../base/varint.ts";
import { ObserveResponseTag } from "../../../gen/fields/keelson.v1.ts";
import { ObserveResponseSchema } from "../../../gen/keelson/v1/watch_pb.ts";
import { sharedEncoding } from "../../call/mod.ts";
import { HEARTBEAT, positionEvent, RESET, Revisions, stateMessageEnd, stateMessageStarts } from "./events.ts";

/**
 * Encodes a page's entries as JSON without the revision, so that streams at different revisions can share the result.
 */
const ENTRIES = {
  encode(entries: Uint8Array): { readonly starts: readonly Uint8Array[]; readonly byteLength: number } {
    const starts = stateMessageStarts(fromBinary(ObserveResponseSchema, entries).entries).map((text) => utf8(text));
    return { starts, byteLength: starts.reduce((sum, { length }) => sum + length, 0) };
  },
};

export function encodeUpdate(message: Uint8Array): Uint8Array {
  const entriesStart = entriesStartOf(message);
  const update = fromBinary(ObserveResponseSchema, message.subarray(0, entriesStart));
  if (update.progress) return utf8(update.revision > 0n ? positionEvent("progress", update) : HEARTBEAT);
  if (update.events.length > 0) {
    const revisions = new Revisions(update.position);
    return utf8(update.events.map((event) => revisions.change(event)).join("") + revisions.end());
  }
  const end = utf8(stateMessageEnd(update.revision));
  return concatBytes([
    utf8(update.reset ? RESET : ""),
    ...sharedEncoding(ENTRIES, message.subarray(entriesStart)).starts.flatMap((start) => [start, end]),
    utf8(update.synced ? positionEvent("synced", update) : ""),
  ]);
}

/** Returns the offset of the entries, which come last in a message, or the message's size if it has none. */
function entriesStartOf(message: Uint8Array): number {
  const reader = new WireReader(message);
  for (;;) {
    const start = reader.position;
    const tag = reader.nextTag();
    if (tag === 0 || tag === ObserveResponseTag.entries) return start;
    reader.skip(tag);
  }
}

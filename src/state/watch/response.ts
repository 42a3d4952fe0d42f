/**
 * WatchResponse messages (frozen: on the wire), apart from their events, which are in event.ts:
 *
 *     [header] [0x10 watch_id] [0x18 1: created] [0x20 1: canceled] [0x28 compact_revision] [0x32 cancel_reason]
 *     [0x38 1: fragment] [0x5a event]...
 *
 * Zero fields are left out, so watch 0 has no watch_id. The header comes from outside, with its own tag.
 */

import { utf8 } from "../../base/bytes.ts";
import { varint64Size, varintSize, WireWriter, writeVarint, writeVarint64 } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import { WatchResponseField, WatchResponseTag } from "../../gen/fields/etcdserverpb.ts";

true satisfies Handles<
  typeof WatchResponseField,
  "header" | "watchId" | "created" | "canceled" | "compactRevision" | "cancelReason" | "fragment" | "events"
>;

/**
 * Supplies the header field of a response: tag 0x0a, size and ResponseHeader with this revision (0: left out). The
 * bytes never change: the same array means the same header.
 */
export type HeaderWriter = (revision: number) => Uint8Array;

/** The number of bytes that `writeFragmentMark` writes. */
export const FRAGMENT_MARK_SIZE = 2;

/** The watch id of responses that concern no single watcher. */
export const NO_WATCH_ID = -1n;

export function watchIdSize(id: number | bigint): number {
  if (typeof id === "number") return id === 0 ? 0 : 1 + varintSize(id);
  return 1 + varint64Size(id);
}

/** Writes the watch id's field, if it has one, and returns the offset after it. */
export function writeWatchId(id: number | bigint, target: Uint8Array, offset: number): number {
  if (id === 0) return offset;
  target[offset] = WatchResponseTag.watchId;
  return typeof id === "number" ? writeVarint(target, offset + 1, id) : writeVarint64(target, offset + 1, id);
}

/** Writes `fragment = true`, which tells the client that more of the response follows. Returns the next offset. */
export function writeFragmentMark(target: Uint8Array, offset: number): number {
  target[offset] = WatchResponseTag.fragment;
  target[offset + 1] = 1;
  return offset + 2;
}

export interface ControlFields {
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compactRevision?: number;
  readonly cancelReason?: string;
}

/** A response without events. */
export function controlResponse(header: Uint8Array, id: number | bigint, fields: ControlFields): Uint8Array {
  const writer = new WireWriter(64);
  writer.raw(header);
  writer.integer64Field(WatchResponseField.watchId, BigInt(id));
  writer.boolField(WatchResponseField.created, fields.created ?? false);
  writer.boolField(WatchResponseField.canceled, fields.canceled ?? false);
  writer.integerField(WatchResponseField.compactRevision, fields.compactRevision ?? 0);
  writer.bytesField(WatchResponseField.cancelReason, utf8(fields.cancelReason ?? ""));
  return writer.finish();
}

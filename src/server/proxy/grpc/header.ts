/** The header that every response of etcd begins with. */

import { WireReader, WireWriter } from "../../../base/varint.ts";

/** Numbers of fields (frozen). */
const HEADER = 1, REVISION = 3;

/** The revision at which a response was given; 0 without a response. */
export function revisionOf(response: Uint8Array | undefined): number {
  if (response === undefined) return 0;
  const reader = new WireReader(response);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag >>> 3 !== HEADER) reader.skip(tag);
    else return readRevision(reader.view());
  }
  return 0;
}

/** The revision in a response header. */
export function readRevision(header: Uint8Array): number {
  const reader = new WireReader(header);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag >>> 3 === REVISION) return reader.int64();
    reader.skip(tag);
  }
  return 0;
}

/** A response without a header, behind one in wire form; an empty one is left out. */
export function withHeader(header: Uint8Array, response: Uint8Array): Uint8Array {
  const writer = new WireWriter(header.length + response.length + 8);
  writer.messageField(HEADER, header);
  writer.raw(response);
  return writer.view();
}

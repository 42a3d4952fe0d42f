/** The header that every response of etcd begins with. */

import { WireWriter } from "../../../base/varint.ts";

const HEADER = 1;

/** A response without a header, behind one in wire form; an empty one is left out. */
export function withHeader(header: Uint8Array, response: Uint8Array): Uint8Array {
  const writer = new WireWriter(header.length + response.length + 8);
  writer.messageField(HEADER, header);
  writer.raw(response);
  return writer.view();
}

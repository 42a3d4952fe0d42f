import { utf8Text } from "../../base/bytes.ts";
import { WireReader } from "../../base/varint.ts";

/**
 * The fields that Keelson reads of etcdserverpb.Request, from etcd's v2 API (frozen: in the WALs of etcd up to 3.5).
 */
export interface V2Request {
  readonly method: string;
  readonly path: string;
  readonly value: string;
}

/** Decodes the method, path and value of an etcd v2 request. Throws WireError if it is malformed. */
export function decodeV2Request(bytes: Uint8Array): V2Request {
  let method = "";
  let path = "";
  let value = "";
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === 18) method = utf8Text(reader.view());
    else if (tag === 26) path = utf8Text(reader.view());
    else if (tag === 34) value = utf8Text(reader.view());
    else reader.skip(tag);
  }
  return { method, path, value };
}

/** GET and HEAD of a key, and of a page of a list. */

import { concatBytes, firstKey, prefixEnd, successor } from "../../../base/bytes.ts";
import { KV, type RangeRequest } from "../../../gen/etcdserverpb/kv_pb.ts";
import { Inspect } from "../../../gen/keelson/v1/inspect_pb.ts";
import type { Content, HttpRequest } from "../../exchange/mod.ts";
import type { Calls } from "./calls.ts";
import { bytesJson, entryJson, keyJson } from "./entries.ts";
import { conditionOf, etagOf } from "./etags.ts";
import { KEY_NOT_FOUND, PRECONDITION_FAILED } from "./errors.ts";
import { PAGE_LENGTH_MAX, parametersOf, type Query } from "./request.ts";
import { emptyContent, pageContent, valueContent } from "./unary_format.ts";

export type KeyRange = Pick<RangeRequest, "key" | "rangeEnd">;

export async function get(request: HttpRequest, query: Query, calls: Calls): Promise<Content> {
  const { key, revision, serializable } = parametersOf("a get", query);
  const wanted = conditionOf(request, "if-match");
  const known = conditionOf(request, "if-none-match");
  const { kvs: [entry] } = await calls.call(KV.method.range, { key, revision, serializable });
  if (entry === undefined) throw KEY_NOT_FOUND;
  const etag = etagOf(calls.services.clusterId, entry);
  if (Array.isArray(wanted) && !wanted.includes(etag)) throw PRECONDITION_FAILED;
  if (known === "*" || known?.includes(etag)) return emptyContent(304, etag);
  return valueContent(entry.value, etag);
}

export async function list(query: Query, calls: Calls): Promise<Content> {
  const { prefix, after, limit = PAGE_LENGTH_MAX, revision, serializable, keys } = parametersOf("a list", query);
  const range = { ...prefixRange(prefix, after), limit, revision, serializable, keysOnly: keys };
  const { header, kvs, more } = await calls.call(KV.method.range, range);
  const entries = `"entries":[${kvs.map(keys ? keyJson : entryJson).join(",")}]`;
  const last = more ? kvs.at(-1)!.key.subarray(prefix.length) : undefined;
  return pageContent(query, revision ?? header!.revision, entries, last);
}

export async function listChildren(query: Query, calls: Calls): Promise<Content> {
  const { prefix, after, limit = PAGE_LENGTH_MAX, revision, serializable } = parametersOf("a list of children", query);
  // This Range adds what ListFolder lacks: linearizability, an error for forbidden keys, and the namespace's rate
  // limit.
  await calls.call(KV.method.range, { ...prefixRange(prefix), revision, serializable, countOnly: true });
  const page = await calls.call(Inspect.method.listFolder, { prefix, after, limit, revision });
  const children = page.items.map(({ name, keyCount }) => {
    const path = bytesJson(keyCount > 0 ? "prefix" : "key", concatBytes([prefix, name]));
    return `{${bytesJson("name", name)},${path}${keyCount > 0 ? `,"count":${keyCount}` : ""}}`;
  });
  const last = page.more ? page.items.at(-1)!.name : undefined;
  return pageContent(query, page.revision, `"children":[${children.join(",")}]`, last);
}

/** The keys with a prefix, or those of them that follow `prefix + after`. */
export function prefixRange(prefix: Uint8Array, after?: Uint8Array): KeyRange {
  const key = after === undefined ? prefix : successor(concatBytes([prefix, after]));
  return { key: firstKey(key), rangeEnd: prefixEnd(prefix) };
}

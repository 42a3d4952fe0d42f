/** GET and HEAD of a key, and of a page of a list. */

import { isUtf8 } from "node:buffer";
import { bytesFromLatin1, concatBytes, latin1, prefixEnd, successor, utf8 } from "../../base/bytes.ts";
import { urlText } from "../../base/text/key_text.ts";
import { KV, type RangeRequest } from "../../gen/etcdserverpb/kv_pb.ts";
import { Inspect } from "../../gen/keelson/v1/inspect_pb.ts";
import type { Calls } from "./calls.ts";
import { bytesJson, entryJson, keyJson } from "./entries.ts";
import { conditionOf, etagOf } from "./etags.ts";
import { emptyResponse, KEY_NOT_FOUND, PRECONDITION_FAILED } from "./responses.ts";
import { PAGE_LENGTH_MAX, parametersOf, type Query } from "./target.ts";

export type KeyRange = Pick<RangeRequest, "key" | "rangeEnd">;

const JSON_TYPE = { "content-type": "application/json" };

export async function get(request: Request, query: Query, calls: Calls): Promise<Response> {
  const { key, revision, serializable } = parametersOf("a get", query);
  const wanted = conditionOf(request, "if-match"), known = conditionOf(request, "if-none-match");
  const { kvs: [entry] } = await calls.call(KV.method.range, { key, revision, serializable });
  if (entry === undefined) throw KEY_NOT_FOUND;
  const etag = etagOf(calls.services.clusterId, entry);
  if (Array.isArray(wanted) && !wanted.includes(etag)) throw PRECONDITION_FAILED;
  if (known === "*" || known?.includes(etag)) return emptyResponse(304, etag);
  const type = isUtf8(entry.value) ? "text/plain; charset=utf-8" : "application/octet-stream";
  return calls.respond(request, entry.value, { etag, "content-type": type });
}

export async function list(request: Request, query: Query, calls: Calls): Promise<Response> {
  const { prefix, after, limit = PAGE_LENGTH_MAX, revision, serializable, keys } = parametersOf("a list", query);
  const range = { ...prefixRange(prefix, after), limit, revision, serializable, keysOnly: keys };
  const { header, kvs, more } = await calls.call(KV.method.range, range);
  const entries = `"entries":[${kvs.map(keys ? keyJson : entryJson).join(",")}]`;
  const last = more ? kvs.at(-1)!.key.subarray(prefix.length) : undefined;
  return calls.respond(request, pageJson(query, revision ?? header!.revision, entries, last), JSON_TYPE);
}

export async function listChildren(request: Request, query: Query, calls: Calls): Promise<Response> {
  const { prefix, after, limit = PAGE_LENGTH_MAX, revision, serializable } = parametersOf("a list of children", query);
  // ListFolder alone reads this member's state however old it is, hides what is forbidden, and ignores a namespace's rate limit.
  await calls.call(KV.method.range, { ...prefixRange(prefix), revision, serializable, countOnly: true });
  const page = await calls.call(Inspect.method.listFolder, { prefix, after, limit, revision });
  const children = page.items.map(({ name, keyCount }) => {
    const path = bytesJson(keyCount > 0 ? "prefix" : "key", concatBytes([prefix, name]));
    return `{${bytesJson("name", name)},${path}${keyCount > 0 ? `,"count":${keyCount}` : ""}}`;
  });
  const last = page.more ? page.items.at(-1)!.name : undefined;
  return calls.respond(request, pageJson(query, page.revision, `"children":[${children.join(",")}]`, last), JSON_TYPE);
}

/** The keys with a prefix, or those of them that follow `prefix + after`. */
export function prefixRange(prefix: Uint8Array, after?: Uint8Array): KeyRange {
  const key = after === undefined ? prefix : successor(concatBytes([prefix, after]));
  return { key: key.length === 0 ? Uint8Array.of(0) : key, rangeEnd: prefixEnd(prefix) };
}

/** `next` is only a query, so it also holds behind a proxy that serves these routes under another path. */
function pageJson(query: Query, revision: bigint, items: string, last?: Uint8Array): Uint8Array {
  if (last === undefined) return utf8(`{"revision":${revision},${items}}\n`);
  const next = Object.entries({ ...query, revision: String(revision), after: latin1(last) })
    .map(([name, value]) => `${name}=${urlText(bytesFromLatin1(value))}`);
  return utf8(`{"revision":${revision},${items},"next":"?${next.join("&")}"}\n`);
}

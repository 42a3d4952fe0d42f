/** The successful responses other than watches: a value, a page of a list, or only a status. */

import { isUtf8 } from "node:buffer";
import { bytesFromLatin1, latin1, utf8 } from "../../../base/bytes.ts";
import { urlText } from "../../../base/text/key_text.ts";
import type { HttpField } from "../../../io/net.ts";
import { type Content, TEXT_TYPE } from "../../exchange/mod.ts";

/** Headers that keep a browser from executing a value, and other sites from embedding it. */
export const INERT_FIELDS: readonly HttpField[] = [
  ["x-content-type-options", "nosniff"],
  ["content-security-policy", "sandbox; default-src 'none'"],
  ["cross-origin-resource-policy", "same-origin"],
];
/** INERT_FIELDS, and a header that keeps caches from sharing a value or reusing it without a permission check. */
export const SAFE_FIELDS: readonly HttpField[] = [...INERT_FIELDS, [
  "cache-control",
  "private, no-cache, no-transform",
]];

const PAGE_FIELDS: readonly HttpField[] = [...SAFE_FIELDS, ["content-type", "application/json"]];

export function emptyContent(status: 204 | 304, etag?: string): Content {
  return { status, fields: etag === undefined ? SAFE_FIELDS : [...SAFE_FIELDS, ["etag", etag]] };
}

export function valueContent(value: Uint8Array, etag: string): Content {
  const type = isUtf8(value) ? TEXT_TYPE : "application/octet-stream";
  return { fields: [...SAFE_FIELDS, ["etag", etag], ["content-type", type]], body: value };
}

/**
 * Builds the JSON response for one page of a list. `last` is the name of its last item if more pages follow. The
 * response's `next` link is only a query string, so it also works behind a proxy that serves these routes under another
 * path.
 */
export function pageContent(
  query: Readonly<Record<string, string>>,
  revision: bigint,
  items: string,
  last: Uint8Array | undefined,
): Content {
  const next = last && Object.entries({ ...query, revision: String(revision), after: latin1(last) })
    .map(([name, value]) => `${name}=${urlText(bytesFromLatin1(value))}`);
  return {
    fields: PAGE_FIELDS,
    body: utf8(`{"revision":${revision},${items}${next ? `,"next":"?${next.join("&")}"` : ""}}\n`),
  };
}

/** Reads the pages of S3's ListObjectsV2. */

import { percentDecoded } from "../../base/text/percent_encoding.ts";
import { incomplete, type ListingPage } from "./remote.ts";
import { childrenOf, textIn, wholePage } from "./xml.ts";

/**
 * Parses a ListObjectsV2 response. Throws unless the page is whole and says whether another follows. A listing that
 * silently ends early would make a restore stop short of the newest state, and retention misjudge what is still needed.
 */
export function parseListingPage(xml: string, prefix: string): ListingPage {
  const page = wholePage(xml, "ListBucketResult", "an S3 endpoint");
  const truncated = textIn(page, "IsTruncated").trim().toLowerCase();
  if (truncated !== "true" && truncated !== "false") throw incomplete("the response has no IsTruncated");
  const nextToken = truncated === "true" ? textIn(page, "NextContinuationToken") : undefined;
  if (nextToken === "") throw incomplete("a truncated page has no continuation token (ListObjectsV2 is required)");
  const objects = childrenOf(page, "Contents").map((entry) => {
    const size = textIn(entry, "Size");
    if (!/^\d+$/.test(size)) throw incomplete("an entry has no size");
    return { name: decodeKey(textIn(entry, "Key"), prefix), size: Number(size) };
  });
  const commonPrefixes = childrenOf(page, "CommonPrefixes").map((entry) => decodeKey(textIn(entry, "Prefix"), prefix));
  return { objects, commonPrefixes, nextToken };
}

/**
 * Decodes an object key from a listing. Keys are requested URL-encoded. Amazon encodes a space as a plus, others keep a
 * plus as it is, and some encode nothing. Only the user's folder can contain such characters, so the prefix shows which
 * reading is right.
 */
function decodeKey(text: string, prefix: string): string {
  const key = [percentDecoded(text.replaceAll("+", " ")), percentDecoded(text), text]
    .find((candidate) => candidate !== "" && candidate.startsWith(prefix));
  if (key === undefined) throw incomplete(`the key ${JSON.stringify(text)} is outside the requested prefix`);
  return key;
}

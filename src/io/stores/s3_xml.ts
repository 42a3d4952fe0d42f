/** The two XML documents of S3 that a backup reads: errors, and pages of ListObjectsV2. */

import { percentDecoded } from "../../base/text/percent_encoding.ts";
import { incomplete, type ListingPage } from "./remote.ts";

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The text of the first element `name`; "" if there is none. */
export function textIn(xml: string, name: string): string {
  const text = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1] ?? "";
  return text.replace(/&(?:#(\d{1,6})|#x([0-9a-f]{1,5})|(\w+));/gi, (whole, decimal, hexadecimal, named) => {
    if (named !== undefined) return ENTITIES[named] ?? whole;
    return String.fromCodePoint(decimal === undefined ? parseInt(hexadecimal, 16) : Number(decimal));
  });
}

/**
 * Parses a ListObjectsV2 response. Throws unless the page is whole and says whether another follows. A listing that
 * silently ends early would make a restore stop short of the newest state, and retention misjudge what is still needed.
 */
export function parseListingPage(xml: string, prefix: string): ListingPage {
  if (!/<ListBucketResult[\s>]/.test(xml) || !/<\/ListBucketResult>\s*$/.test(xml)) {
    // A connection without a content length may have been cut, and S3 reports some of its failures with status 200.
    const isTransient = /<ListBucketResult[\s>]|<Error>|^\s*(?:<\?xml[^>]*>\s*)?(?:<\w*|<\?xml[^>]*)?$/.test(xml);
    if (isTransient) throw incomplete("the response is not a whole ListBucketResult document", "away");
    throw incomplete("the response is from a server that is not an S3 endpoint");
  }
  const truncated = textIn(xml, "IsTruncated").trim().toLowerCase();
  if (truncated !== "true" && truncated !== "false") throw incomplete("the response has no IsTruncated");
  const nextToken = truncated === "true" ? textIn(xml, "NextContinuationToken") : undefined;
  if (nextToken === "") throw incomplete("a truncated page has no continuation token (ListObjectsV2 is required)");
  const objects = elements(xml, "Contents").map((entry) => {
    const size = textIn(entry, "Size");
    if (!/^\d+$/.test(size)) throw incomplete("an entry has no size");
    return { name: decodeKey(textIn(entry, "Key"), prefix), size: Number(size) };
  });
  const commonPrefixes = elements(xml, "CommonPrefixes").map((entry) => decodeKey(textIn(entry, "Prefix"), prefix));
  return { objects, commonPrefixes, nextToken };
}

function elements(xml: string, name: string): string[] {
  const start = new RegExp(`<${name}(?:\\s[^<>]*)?>(.*)`, "s");
  return xml.split(`</${name}>`).slice(0, -1).map((part) => {
    const text = start.exec(part)?.[1];
    if (text === undefined) throw incomplete(`a ${name} element is malformed`);
    return text;
  });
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

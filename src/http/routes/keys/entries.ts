/** Formats key-values as JSON, with the fields that the TypeScript client prints. */

import { isUtf8 } from "node:buffer";
import { base64 } from "../../../base/bytes.ts";
import type { KeyValue } from "../../../gen/mvccpb/kv_pb.ts";

/** This decoder keeps a leading byte order mark, because the mark is a part of the stored value. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Formats bytes as a JSON property: `"name":"text"`, or `"nameBase64":"..."` if they are not UTF-8. */
export function bytesJson(name: string, bytes: Uint8Array): string {
  return isUtf8(bytes) ? `"${name}":${JSON.stringify(decoder.decode(bytes))}` : `"${name}Base64":"${base64(bytes)}"`;
}

export function entryJson(entry: KeyValue): string {
  return `{${bytesJson("key", entry.key)},${bytesJson("value", entry.value)},${numbersJson(entry)}}`;
}

export function keyJson(entry: KeyValue): string {
  return `{${bytesJson("key", entry.key)},${revisionsJson(entry)}}`;
}

export function numbersJson(entry: KeyValue): string {
  return `${revisionsJson(entry)},"lease":"${entry.lease}"`;
}

function revisionsJson({ createRevision, modRevision, version }: KeyValue): string {
  return `"createRevision":${createRevision},"modRevision":${modRevision},"version":${version}`;
}

/** The subject of a request as JSON fields, within the size limit of a line. */
import { base64, utf8Text } from "../../../base/bytes.ts";
import type { AuditedKey, AuditSubject } from "../../declaration.ts";

/** Characters or bytes of one name or key that are written; the rest is left out, and the size told. */
export const AUDIT_NAME_SIZE_MAX = 1024;
/** Text of a call's keys after which no further one is written; how many were left out is told. */
export const AUDIT_RANGES_SIZE_MAX = 8 * 1024;

/** JSON without braces, such as `"about":{"role":"r"},"keys":[{"do":"revoke","key":"a","end":"b"}]`. It may be empty. */
export function subjectText({ about, keys = [] }: AuditSubject): string {
  const keysField = keysText(keys);
  if (about === undefined) return keysField;
  const json = JSON.stringify(about, (_, value) => typeof value === "string" ? nameText(value) : value);
  return `"about":${json}${keysField && ","}${keysField}`;
}

function keysText(keys: Iterable<AuditedKey>): string {
  let text = "", leftOutCount = 0;
  for (const { use, key, rangeEnd } of keys) {
    if (text.length > AUDIT_RANGES_SIZE_MAX) {
      leftOutCount++;
      continue;
    }
    const end = rangeEnd?.length ? `,${bytesField("end", rangeEnd)}` : "";
    text += `${text && ","}{"do":"${use}",${bytesField("key", key)}${end}}`;
  }
  return text && `"keys":[${text}]${leftOutCount === 0 ? "" : `,"keysLeftOut":${leftOutCount}`}`;
}

/** A text of a client, cut where it is too long for a line. */
export function nameText(text: string): string {
  return text.length <= AUDIT_NAME_SIZE_MAX ? text : `${text.slice(0, AUDIT_NAME_SIZE_MAX)}...`;
}

/** As text where the bytes are one, else under "key64" in base64. A long key is cut, and its size is told. */
function bytesField(name: string, bytes: Uint8Array): string {
  const isCut = bytes.length > AUDIT_NAME_SIZE_MAX;
  const shown = isCut ? bytes.subarray(0, AUDIT_NAME_SIZE_MAX) : bytes;
  const size = isCut ? `,"${name}Size":${bytes.length}` : "";
  const text = utf8Text(shown);
  // What stands for invalid bytes: a decoder that throws instead takes ten times as long where it does.
  if (text.includes("\uFFFD")) return `"${name}64":"${base64(shown)}"${size}`;
  return `"${name}":${JSON.stringify(text)}${size}`;
}

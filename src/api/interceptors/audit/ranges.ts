/** Keys and ranges of a request as JSON: readable, and never longer than the log has space for. */

import { base64, utf8Text } from "../../../base/bytes.ts";

/** Characters or bytes of one name or key that are written; the rest is left out, and the size told. */
export const AUDIT_NAME_SIZE_MAX = 1024;
/** Text of a call's keys after which no further one is written; how many were left out is told. */
export const AUDIT_RANGES_SIZE_MAX = 8 * 1024;

/** What a request does with the keys that it names. */
export type KeyUse = "put" | "delete" | "read" | "compare" | "watch" | "lock" | "unlock" | "elect" | "grant" | "revoke";

/** `"keys":[{"do":"delete","key":"a","end":"b"}]` */
export class RangeList {
  #text = "";
  /** Ranges that had no space. */
  #leftOut = 0;

  add(use: KeyUse, key: Uint8Array, end?: Uint8Array): void {
    if (this.#text.length > AUDIT_RANGES_SIZE_MAX) {
      this.#leftOut++;
      return;
    }
    const comma = this.#text === "" ? "" : ",";
    const endText = end === undefined || end.length === 0 ? "" : `,${bytesField("end", end)}`;
    this.#text += `${comma}{"do":"${use}",${bytesField("key", key)}${endText}}`;
  }

  get text(): string {
    if (this.#text === "") return "";
    return `"keys":[${this.#text}]${this.#leftOut === 0 ? "" : `,"keysLeftOut":${this.#leftOut}`}`;
  }
}

/** The range of one key use, which most requests are. */
export function oneRange(use: KeyUse, key: Uint8Array, end?: Uint8Array): string {
  const list = new RangeList();
  list.add(use, key, end);
  return list.text;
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

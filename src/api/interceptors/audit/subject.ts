/** The subject of a request as JSON fields, within the size limit of a line. */
import { base64, EMPTY_BYTES, utf8Text } from "../../../base/bytes.ts";
import { type KeySpan, rangeSpan, unite } from "../../../base/key_spans.ts";
import type { AuditedKey } from "../../../io/audit.ts";
import type { AuditSubject } from "../../declaration.ts";
import type { IsChosen } from "./chosen_reads.ts";

/** Names and keys are truncated to this many characters or bytes. The line gives the full size of a truncated key. */
export const AUDIT_NAME_SIZE_MAX = 1024;
/**
 * Once a line's keys take this many characters, further keys are omitted and only their number is written. Chosen reads
 * have this much for themselves, so that other keys cannot push them out of the line. One range covers further ones.
 */
export const AUDIT_RANGES_SIZE_MAX = 8 * 1024;

/**
 * JSON without braces, such as `"about":{"role":"r"},"keys":[{"do":"revoke","key":"a","end":"b"}]`. It may be empty.
 */
export function subjectText({ about, keys = [] }: AuditSubject, isChosen?: IsChosen): string {
  const keysField = keysText(keys, isChosen);
  if (about === undefined) return keysField;
  const json = JSON.stringify(about, (_, value) => typeof value === "string" ? nameText(value) : value);
  return `"about":${json}${keysField && ","}${keysField}`;
}

function keysText(keys: Iterable<AuditedKey>, isChosen: IsChosen | undefined): string {
  let text = "";
  let chosenSize = 0;
  let leftOutCount = 0;
  const unlistedReads: KeySpan[] = [];
  for (const operation of keys) {
    const isChosenRead = isChosen?.(operation) === true;
    if ((isChosenRead ? chosenSize : text.length - chosenSize) > AUDIT_RANGES_SIZE_MAX) {
      leftOutCount++;
      if (isChosenRead) unlistedReads.push(rangeSpan(operation.key, operation.rangeEnd ?? EMPTY_BYTES));
      continue;
    }
    const entry = `${text && ","}${operationText(operation)}`;
    text += entry;
    if (isChosenRead) chosenSize += entry.length;
  }
  if (unlistedReads.length > 0) text += `,${operationText(readCovering(unlistedReads))}`;
  return text && `"keys":[${text}]${leftOutCount === 0 ? "" : `,"keysLeftOut":${leftOutCount}`}`;
}

function operationText({ use, key, rangeEnd }: AuditedKey): string {
  const end = rangeEnd?.length ? `,${bytesField("end", rangeEnd)}` : "";
  return `{"do":"${use}",${bytesField("key", key)}${end}}`;
}

/** Returns a read of the smallest range that contains all of `spans`. */
function readCovering(spans: readonly KeySpan[]): AuditedKey {
  const united = unite(spans);
  return { use: "read", key: united[0].start, rangeEnd: united.at(-1)!.end ?? Uint8Array.of(0) };
}

/** Truncates a string from a client to AUDIT_NAME_SIZE_MAX. */
export function nameText(text: string): string {
  return text.length <= AUDIT_NAME_SIZE_MAX ? text : `${text.slice(0, AUDIT_NAME_SIZE_MAX)}...`;
}

/**
 * Formats a key as text if it is valid UTF-8, or else in base64 as `<name>64`. A truncated key also gets `<name>Size`.
 */
function bytesField(name: string, bytes: Uint8Array): string {
  const isCut = bytes.length > AUDIT_NAME_SIZE_MAX;
  const shown = isCut ? bytes.subarray(0, AUDIT_NAME_SIZE_MAX) : bytes;
  const size = isCut ? `,"${name}Size":${bytes.length}` : "";
  const text = utf8Text(shown);
  // U+FFFD replaces invalid bytes. A decoder that throws on them would take ten times as long for such keys.
  if (text.includes("\uFFFD")) return `"${name}64":"${base64(shown)}"${size}`;
  return `"${name}":${JSON.stringify(text)}${size}`;
}

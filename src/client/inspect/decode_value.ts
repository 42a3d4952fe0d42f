/** Detects the format of a value, and converts the value to readable text. */

import { utf8Text } from "../../base/bytes.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import { hexRows } from "../../base/text/hex_dump.ts";
import { indentedJson } from "../../base/text/json_text.ts";
import { kubernetesText } from "../kubernetes/mod.ts";

export type Format = "Kubernetes" | "JSON" | "YAML" | "Text" | "Hex";

/**
 * The maximum number of bytes shown of a value, which is also etcd's default request limit. A larger value is loaded
 * only on request, cannot be edited, and must be downloaded to be seen in full.
 */
export const SHOWN_SIZE_MAX = 1_572_864;
export const HEX_SIZE_MAX = 65_536;

function textOf(value: Uint8Array): string | undefined {
  const text = strictText(value);
  return text?.includes("\0") ? undefined : text;
}

/** Returns the formats in which a value can be shown, the best first. */
export function formatsOf(value: Uint8Array): Format[] {
  if (kubernetesText(value) !== undefined) return ["Kubernetes", "Hex"];
  const text = textOf(value);
  if (text === undefined) return ["Hex"];
  if (/^\s*[[{]/.test(text) && indentedJson(text) !== undefined) return ["JSON", "Text", "Hex"];
  return /^(?:#.*\n|---\n)*[\w.-]+:(?: .*)?\n/.test(text) ? ["YAML", "Text", "Hex"] : ["Text", "Hex"];
}

export function shownAs(value: Uint8Array, format: Format): string {
  if (format === "Hex") return hexRows(value.subarray(0, HEX_SIZE_MAX)).join("\n");
  if (format === "Kubernetes") return kubernetesText(value) ?? "";
  const text = textOf(value) ?? "";
  return (format === "JSON" ? indentedJson(text) : undefined) ?? text;
}

/** Truncates a value to at most SHOWN_SIZE_MAX bytes, at a UTF-8 character boundary. */
export function shownPart(value: Uint8Array): Uint8Array {
  if (value.length <= SHOWN_SIZE_MAX) return value;
  let end = SHOWN_SIZE_MAX;
  while (end > SHOWN_SIZE_MAX - 4 && (value[end] & 0xc0) === 0x80) end--;
  return value.subarray(0, end);
}

/** Whether the key is under a prefix where Kubernetes or OpenShift stores Secrets. */
export function isSecretKey(key: string): boolean {
  return /(?:^|\/)(?:registry|kubernetes\.io)\/secrets\//.test(key);
}

/** Whether a value is to stay covered until the user asks for it. */
export function isSecret(key: string, value: Uint8Array): boolean {
  return isSecretKey(key) || kubernetesText(value)?.startsWith("apiVersion: v1\nkind: Secret\n") === true;
}

/** The number of bytes of a value that a list row shows. */
const EXCERPT_SIZE = 120;

/** Returns the beginning of a value for a list row, or "" if the value is secret or binary. */
export function excerptOf(key: string, value: Uint8Array): string {
  if (isSecretKey(key)) return "";
  // The cut may split the last UTF-8 character.
  const text = utf8Text(value.subarray(0, EXCERPT_SIZE)).replace(/\ufffd$/, "");
  return /[\0\ufffd]/.test(text) ? "" : text;
}

/** Values as people read them. */

import { utf8Text } from "../../base/bytes.ts";
import { hexRows } from "../../base/text/hex_dump.ts";
import { indentedJson } from "../../base/text/json_text.ts";
import { kubernetesText } from "../../client/kubernetes/mod.ts";

export type Format = "Kubernetes" | "JSON" | "YAML" | "Text" | "Hex";

/**
 * Bytes of a value that are shown. By default etcd takes no larger values. Those that are larger are loaded only when the user
 * asks for them, cannot be edited, and are whole in the download alone.
 */
export const SHOWN_SIZE_MAX = 1_572_864;
export const HEX_SIZE_MAX = 65_536;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function textOf(value: Uint8Array): string | undefined {
  try {
    const text = decoder.decode(value);
    return text.includes("\0") ? undefined : text;
  } catch {
    return undefined;
  }
}

/** All that make sense for a value, the best first. */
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

/** The beginning of a value that is too large to be shown, not cut within a letter; others as they are. */
export function shownPart(value: Uint8Array): Uint8Array {
  if (value.length <= SHOWN_SIZE_MAX) return value;
  let end = SHOWN_SIZE_MAX;
  while (end > SHOWN_SIZE_MAX - 4 && (value[end] & 0xc0) === 0x80) end--;
  return value.subarray(0, end);
}

/** Whether Kubernetes, or OpenShift, keeps secrets there. */
export function isSecretKey(key: string): boolean {
  return /(?:^|\/)(?:registry|kubernetes\.io)\/secrets\//.test(key);
}

/** Whether a value is to stay covered until the user asks for it. */
export function isSecret(key: string, value: Uint8Array): boolean {
  return isSecretKey(key) || kubernetesText(value)?.startsWith("apiVersion: v1\nkind: Secret\n") === true;
}

/** Letters of a value that fit into a row. */
const EXCERPT_SIZE = 120;

/** The beginning of a value for a row of a list; empty where it is a secret, or no text. */
export function excerptOf(key: string, value: Uint8Array): string {
  if (isSecretKey(key)) return "";
  // The last letter may be cut.
  const text = utf8Text(value.subarray(0, EXCERPT_SIZE)).replace(/\ufffd$/, "");
  return /[\0\ufffd]/.test(text) ? "" : text;
}

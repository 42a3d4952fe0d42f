/** Shows a value on one line of a listing. */

import { utf8 } from "../../../base/bytes.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { formatSize } from "../../../base/text/size.ts";
import { isSecret } from "../../../client/inspect/mod.ts";
import { kubernetesText } from "../../../client/kubernetes/mod.ts";
import type { KeyValue } from "../../../client/messages/mod.ts";
import { Entry } from "../../../client/mod.ts";

/** Bytes of a value that a line shows. */
const EXCERPT_SIZE = 200;
export const COVERED_TEXT = "(a Secret, which --reveal shows)";

export function isCovered({ key, value }: Pick<KeyValue, "key" | "value">, revealsSecrets: boolean): boolean {
  return !revealsSecrets && value.length > 0 && isSecret(keyText(key), value);
}

export function excerptOf(kv: KeyValue, revealsSecrets: boolean): string {
  if (isCovered(kv, revealsSecrets)) return COVERED_TEXT;
  const decoded = kubernetesText(kv.value);
  const shown = decoded === undefined ? kv.value : utf8(decoded.trimEnd().replace(/\n */g, " "));
  const text = keyText(shown.subarray(0, EXCERPT_SIZE));
  return shown.length > EXCERPT_SIZE ? `${text}... (${formatSize(kv.value.length)})` : text;
}

/** Returns the JSON form of an Entry, with the YAML of a Kubernetes object. A covered Secret has no value. */
export function entryFields(kv: KeyValue, revealsSecrets: boolean): object {
  const fields = new Entry(kv).toJSON();
  if (isCovered(kv, revealsSecrets)) return { ...fields, value: undefined, valueBase64: undefined, omitted: "secret" };
  return { ...fields, decoded: kubernetesText(kv.value) };
}

import { utf8Text } from "../../base/bytes.ts";
import type { ValueDamage } from "../../state/mvcc/mod.ts";

/** Bytes of a key that a message shows. */
const SHOWN_KEY_SIZE_MAX = 512;

export function shownKey(key: Uint8Array): string {
  return utf8Text(key.subarray(0, SHOWN_KEY_SIZE_MAX)) + (key.length > SHOWN_KEY_SIZE_MAX ? "..." : "");
}

/** Describes a damaged value. Show the text only to operators: a client may lack permission to see the key. */
export function damagedValueText(
  { key, main, position, reason }: Pick<ValueDamage, "key" | "main" | "position" | "reason">,
): string {
  return `the value of key ${
    JSON.stringify(shownKey(key))
  } at revision ${main} is damaged at byte ${position}: ${reason}`;
}

import { utf8Text } from "../../base/bytes.ts";
import type { ValueDamage } from "../../state/mvcc/mod.ts";

/** Bytes of a key that a message shows. */
const SHOWN_KEY_SIZE_MAX = 512;

export function shownKey(key: Uint8Array): string {
  return utf8Text(key.subarray(0, SHOWN_KEY_SIZE_MAX)) + (key.length > SHOWN_KEY_SIZE_MAX ? "..." : "");
}

/** For operators only: a client may have no permission to know the key. */
export function damagedValueText(
  { key, main, position, reason }: Pick<ValueDamage, "key" | "main" | "position" | "reason">,
): string {
  return `the value of key ${
    JSON.stringify(shownKey(key))
  } at revision ${main} is damaged at byte ${position}: ${reason}`;
}

/** What the operator of a member can do that cannot repair itself. */
export const LOST_VALUE_ADVICE =
  "Check the disk. In a cluster, remove this member and add it again with an empty data directory. Otherwise restore a " +
  'backup, or keep all other keys with "keelson snapshot restore DATA_DIR/member/snap/db --skip-hash-check --drop-damaged ' +
  '--data-dir NEW_DIR"';

/** A search as a command. Unlike the console's search, `get` is denied unless the user may read its whole range. */

import { equalBytes, isFromKey } from "../../../base/bytes.ts";
import type { Permission } from "../../../client/messages/mod.ts";
import { prefixEnd } from "../../../client/mod.ts";
import { keelson, word } from "../../parts/command.tsx";
import { shownKey } from "../../parts/names.ts";
import { who } from "../../session.ts";
import { KINDS, type Role } from "../access/permissions.ts";

/**
 * Builds a command that searches the ranges that `roles` may read, or all keys for an administrator. Returns undefined
 * if nothing is readable.
 */
export function searchCommand(text: string, roles: readonly Role[]): string | undefined {
  const readable = roles.flatMap(({ permissions }) => permissions).filter(({ permType }) =>
    KINDS[permType] !== "Write"
  );
  const ranges = who.value?.is_admin ? ['--prefix ""'] : [...new Set(readable.map(argumentsOf))];
  if (ranges.length === 0) return undefined;
  const gets = ranges.map((range) => `${keelson()} get --keys-only ${range}`);
  // The ranges may overlap, so `sort -u` removes duplicates.
  const keys = gets.length === 1 ? gets[0] : `{\n  ${gets.join("\n  ")}\n} | sort -u`;
  return `${keys} | grep -i -F -e ${word(text)}`;
}

function argumentsOf({ key, range_end: end }: Permission): string {
  const first = `-- ${word(isFromKey(key) ? "" : shownKey(key))}`;
  if (end.length === 0) return first;
  if (isFromKey(end)) return `--from-key ${first}`;
  return equalBytes(end, prefixEnd(key)) ? `--prefix ${first}` : `${first} ${word(shownKey(end))}`;
}

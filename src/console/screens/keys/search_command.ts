/** A search as a command. Unlike the console's search, `get` is denied unless the user may read its whole range. */

import { equalBytes, isFromKey, utf8Text } from "../../../base/bytes.ts";
import { keyBytes, shellWord } from "../../../base/text/key_text.ts";
import { Inspect, type Permission } from "../../../client/messages/mod.ts";
import { prefixEnd } from "../../../client/mod.ts";
import { base64, type Commands, curlCall, keelson, word } from "../../parts/command.tsx";
import { shownKey } from "../../parts/names.ts";
import { who } from "../../session.ts";
import { KINDS, type Role } from "../access/permissions.ts";

/** A jq program that prints the keys whose name or value matches the regular expression `$text`, ignoring case. */
const MATCHING_KEYS = '.kvs[]? | select(any(.key, .value // ""; @base64d | test($text; "i"))) | .key | @base64d';

export function searchCommands(text: string, isInValues: boolean, roles: readonly Role[]): Commands {
  const command = searchCommand(text, isInValues, roles);
  return {
    ...command === undefined ? {} : { keelson: command },
    curl: curlCall(Inspect.search, { text: base64(keyBytes(text)), ...isInValues ? { in_values: true } : {} }, true),
  };
}

/**
 * Builds a command that searches the ranges that `roles` may read, or all keys for an administrator. Returns undefined
 * if nothing is readable.
 */
function searchCommand(text: string, isInValues: boolean, roles: readonly Role[]): string | undefined {
  const readable = roles.flatMap(({ permissions }) => permissions).filter(({ permType }) =>
    KINDS[permType] !== "Write"
  );
  const ranges = who.value?.is_admin ? ['--prefix ""'] : [...new Set(readable.map(argumentsOf))];
  if (ranges.length === 0) return undefined;
  const gets = ranges.map((range) => `${keelson()} get ${isInValues ? "-w json" : "--keys-only"} ${range}`);
  const pattern = utf8Text(keyBytes(text)).replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  const filter = isInValues
    ? `jq -r --arg text ${shellWord(pattern)} '${MATCHING_KEYS}'`
    : `grep -i -F -e ${word(text)}`;
  if (gets.length === 1) return `${gets[0]} | ${filter}`;
  // The ranges may overlap, so `sort -u` removes duplicates.
  return `{\n  ${gets.join("\n  ")}\n} | ${filter} | sort -u`;
}

function argumentsOf({ key, range_end: end }: Permission): string {
  const first = `-- ${word(isFromKey(key) ? "" : shownKey(key))}`;
  if (end.length === 0) return first;
  if (isFromKey(end)) return `--from-key ${first}`;
  return equalBytes(end, prefixEnd(key)) ? `--prefix ${first}` : `${first} ${word(shownKey(end))}`;
}

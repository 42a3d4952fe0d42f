/** Names and limits from the command line. Everything here throws a CommandError for bad input. */

import { keyBytes } from "../../../base/key_text.ts";
import { parseSize } from "../../../base/size.ts";
import type { NamespaceLimits } from "../../../client/messages/mod.ts";
import type { FlagValues, Invocation } from "../../../terminal/command_line/mod.ts";
import { badArguments, expectArguments } from "../numbers.ts";

export function readName(invocation: Invocation, command: string): Uint8Array {
  const [name] = expectArguments(invocation, 1, `namespace ${command} requires the namespace's name as its argument`);
  if (name === "") throw badArguments("the name of a namespace must not be empty");
  return readBytes(name);
}

/** The runtime replaces bytes of an argument that are not UTF-8, which would silently select another prefix. */
export function readBytes(text: string): Uint8Array {
  if (text.includes("\ufffd")) throw badArguments("an argument is not valid UTF-8: write such bytes as \\xNN");
  return keyBytes(text);
}

/** Only the limits whose flags were given. */
export function readLimits(flags: FlagValues): Partial<NamespaceLimits> {
  return {
    ...flags.isSet("bytes") && { bytes: readSize(flags.string("bytes")) },
    ...flags.isSet("keys") && { keys: readCount(flags, "keys") },
    ...flags.isSet("requests-per-second") && { requests_per_second: readCount(flags, "requests-per-second") },
  };
}

function readSize(text: string): bigint {
  const size = parseSize(text);
  if (size !== undefined) return BigInt(size);
  throw badArguments(`invalid --bytes ${JSON.stringify(text)}: expected a size such as 1048576, 500MB or 2GiB`);
}

function readCount(flags: FlagValues, name: string): bigint {
  const count = flags.integer(name);
  if (count > Number.MAX_SAFE_INTEGER) throw badArguments(`--${name} ${count} is too large; 0 means unlimited`);
  return count;
}

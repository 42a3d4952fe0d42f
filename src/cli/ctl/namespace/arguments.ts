/** Names and limits from the command line. Everything here throws a CommandError for bad input. */

import { flagOf, NAMESPACE_LIMITS } from "../../../base/namespace_limits.ts";
import { parseSize } from "../../../base/text/size.ts";
import type { NamespaceLimits } from "../../../client/messages/mod.ts";
import { badArguments, type FlagValues, type Invocation } from "../../../terminal/command_line/mod.ts";
import { readBytes } from "../../target.ts";
import { expectArguments } from "../numbers.ts";

export function readName(invocation: Invocation, command: string): Uint8Array {
  const [name] = expectArguments(invocation, 1, `namespace ${command} requires the namespace's name as its argument`);
  if (name === "") throw badArguments("the name of a namespace must not be empty");
  return readBytes(name);
}

/** Returns only the limits whose flags were given. */
export function readLimits(flags: FlagValues): Partial<NamespaceLimits> {
  return Object.fromEntries(
    NAMESPACE_LIMITS.filter((limit) => flags.isSet(flagOf(limit))).map((limit) => {
      const { field, kind } = limit;
      const name = flagOf(limit);
      return [field, kind === "switch" ? flags.boolean(name) : (kind === "size" ? readSize : readCount)(flags, name)];
    }),
  );
}

function readSize(flags: FlagValues, name: string): bigint {
  const text = flags.string(name);
  const size = parseSize(text);
  if (size !== undefined) return BigInt(size);
  throw badArguments(`invalid --${name} ${JSON.stringify(text)}: expected a size such as 1048576, 500MB or 2GiB`);
}

function readCount(flags: FlagValues, name: string): bigint {
  const count = flags.integer(name);
  if (count > Number.MAX_SAFE_INTEGER) throw badArguments(`--${name} ${count} is too large; 0 means unlimited`);
  return count;
}

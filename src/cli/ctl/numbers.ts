import { leaseIdOf, parseInteger } from "../../base/text/scalars.ts";
import { badArguments, CommandError, type Invocation } from "../../terminal/command_line/mod.ts";

/** Parses an integer as Go's `strconv` does. On failure, passes Go's error text to `refuse` and throws the result. */
function parse(text: string, base: 10 | 16, type: "Int" | "Uint", refuse: (reason: string) => CommandError): bigint {
  const value = parseInteger(text, base, type);
  if (typeof value === "string") throw refuse(`strconv.Parse${type}: parsing ${JSON.stringify(text)}: ${value}`);
  return value;
}

export function parseDecimal(text: string, refuse: (reason: string) => CommandError): bigint {
  return parse(text, 10, "Int", refuse);
}

export function parseLeaseId(text: string, what = "bad lease ID arg"): bigint {
  const refuse = (reason: string) => badArguments(`${what} (${reason}), expecting ID in Hex`);
  return leaseIdOf(text) ?? parse(text, 16, "Int", refuse);
}

export function parseMemberId(
  text: string,
  refuse = (reason: string) => badArguments(`bad member ID arg (${reason}), expecting ID in Hex`),
): bigint {
  return parse(text, 16, "Uint", refuse);
}

/** Returns the arguments. Throws a CommandError with `usage` unless there are exactly `count`. */
export function expectArguments({ arguments: args }: Invocation, count: number, usage: string): readonly string[] {
  if (args.length !== count) throw badArguments(usage);
  return args;
}

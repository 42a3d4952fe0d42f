import { badArguments, CommandError, type Invocation } from "../../terminal/command_line/mod.ts";

/** Go's `strconv` for one base. Throws its text, from which `refuse` makes the whole sentence. */
function parse(text: string, base: 10 | 16, isSigned: boolean, refuse: (reason: string) => CommandError): bigint {
  const fail = (reason: string) =>
    refuse(`strconv.${isSigned ? "ParseInt" : "ParseUint"}: parsing ${JSON.stringify(text)}: ${reason}`);
  const match = (base === 16 ? /^([+-]?)([0-9a-f]+)$/i : /^([+-]?)([0-9]+)$/).exec(text);
  if (match === null || (match[1] !== "" && !isSigned)) throw fail("invalid syntax");
  const size = BigInt(`${base === 16 ? "0x" : ""}${match[2]}`);
  const value = match[1] === "-" ? -size : size;
  const isWithin = isSigned ? BigInt.asIntN(64, value) === value : BigInt.asUintN(64, value) === value;
  if (!isWithin) throw fail("value out of range");
  return value;
}

export function parseDecimal(text: string, refuse: (reason: string) => CommandError): bigint {
  return parse(text, 10, true, refuse);
}

export function parseLeaseId(text: string, what = "bad lease ID arg"): bigint {
  const refuse = (reason: string) => badArguments(`${what} (${reason}), expecting ID in Hex`);
  return parse(text, 16, true, refuse);
}

export function parseMemberId(
  text: string,
  refuse = (reason: string) => badArguments(`bad member ID arg (${reason}), expecting ID in Hex`),
): bigint {
  return parse(text, 16, false, refuse);
}

/** The arguments, of which there must be exactly `count`. Throws a CommandError with `usage`. */
export function expectArguments({ arguments: args }: Invocation, count: number, usage: string): readonly string[] {
  if (args.length !== count) throw badArguments(usage);
  return args;
}

/**
 * A command line, read as Go's cobra and pflag packages read it: flags may stand anywhere, also before the subcommand
 * they belong to; a subcommand may be shortened to any unambiguous prefix. Keelson's own flags are also checked for
 * slips (slips.ts), some of which are refused.
 */

import { hasRawBytes } from "../../base/text/raw_text.ts";
import { badArguments, type Command } from "./command.ts";
import { type Flag, FlagError, type FlagValue, NOT_UTF8, readFlagValue } from "./flag.ts";
import { FlagValues } from "./flag_values.ts";
import { flagNameIn, flagNamesInside, slipIn, slipInList, SLIPS, swallowingText } from "./slips.ts";

/** The error for an invalid command line. Its message is worded as in etcd's Go tools. */
export class UsageError extends Error {
  override name = "UsageError";
}

export class UnknownFlagError extends UsageError {
  readonly flagName: string;

  constructor(message: string, flagName: string) {
    super(message);
    this.flagName = flagName;
  }
}

export interface Found {
  /** The chain of commands from the root to the one that was found. */
  readonly path: readonly Command[];
  /** The arguments without the names of the commands. */
  readonly args: readonly string[];
}

const HELP_FLAG: Flag = { name: "help", shorthand: "h", kind: "bool", usage: "" };

/** Finds the subcommand that `args` name. The remaining arguments are returned unparsed. */
export function findCommand(root: Command, args: readonly string[]): Found {
  const path = [root];
  let rest = [...args];
  for (;;) {
    const command = path[path.length - 1];
    const position = firstPlain(rest, flagsOf(path));
    if (position < 0) break;
    const next = subcommandNamed(command, rest[position]);
    if (next === undefined) break;
    rest = rest.toSpliced(position, 1);
    path.push(next);
  }
  return { path, args: rest };
}

/** Index of the first argument that is neither a flag nor the value of one; -1 if there is none. */
export function firstPlain(args: readonly string[], flags: FlagValues): number {
  for (let index = 0; index < args.length; index++) {
    const argument = args[index];
    if (argument === "--") return -1;
    if (argument.startsWith("--")) {
      // A flag of a subcommand is not known yet; it is taken to have a value, as cobra does.
      if (!argument.includes("=") && flags.find(argument.slice(2))?.kind !== "bool") index++;
    } else if (argument.length === 2 && argument[0] === "-") {
      if (flags.findShorthand(argument[1])?.kind !== "bool") index++;
    } else if (argument !== "" && argument[0] !== "-") {
      return index;
    }
  }
  return -1;
}

function subcommandNamed(command: Command, name: string): Command | undefined {
  const candidates = command.subcommands ?? [];
  const exact = candidates.find((candidate) => candidate.name === name);
  if (exact !== undefined) return exact;
  const shortened = candidates.filter((candidate) => !candidate.isHidden && candidate.name.startsWith(name));
  return shortened.length === 1 ? shortened[0] : undefined;
}

/** The flags that the last command of `path` takes, none of them set. */
export function flagsOf(path: readonly Command[]): FlagValues {
  const isOwn = path.some((command) => command.isOwn);
  const local = (path[path.length - 1].flags ?? []).map((flag) => isOwn ? { ...flag, isOwn } : flag);
  return new FlagValues([...path.flatMap((command) => command.persistentFlags ?? []), ...local, HELP_FLAG]);
}

/** Puts the flags of `args` into `flags` and returns the other arguments. Throws a UsageError or CommandError. */
export function parseFlags(args: readonly string[], flags: FlagValues): string[] {
  const plain: string[] = [];
  for (let index = 0; index < args.length; index++) {
    const argument = args[index];
    if (argument === "--") {
      flags.countBeforeDash = plain.length;
      return [...plain, ...args.slice(index + 1)];
    }
    if (argument.length < 2 || argument[0] !== "-") {
      plain.push(argument);
    } else if (argument[1] === "-") {
      index = parseLong(args, index, flags);
    } else {
      index = parseShort(args, index, flags);
    }
  }
  return plain;
}

/** Parses "--name", "--name value" or "--name=value" at `index`. Returns the index of the last argument it took. */
function parseLong(args: readonly string[], index: number, flags: FlagValues): number {
  const body = args[index].slice(2);
  if (body[0] === "-" || body[0] === "=") throw new UsageError(`bad flag syntax: ${args[index]}`);
  const equals = body.indexOf("=");
  const name = equals < 0 ? body : body.slice(0, equals);
  const flag = flags.find(name);
  if (flag === undefined) throw new UnknownFlagError(`unknown flag: --${name}`, name);
  if (equals >= 0) {
    setFlag(flags, flag, body.slice(equals + 1));
  } else if (flag.kind === "bool") {
    setFlag(flags, flag, "true");
  } else {
    if (++index === args.length) throw new UsageError(`flag needs an argument: --${name}`);
    setFlag(flags, flag, separateValue(flags, flag, args[index]));
  }
  return index;
}

/**
 * Parses "-w", "-w value", "-wvalue", "-w=value", or several booleans in one. Returns the index of the last argument it
 * took.
 */
function parseShort(args: readonly string[], index: number, flags: FlagValues): number {
  const letters = args[index].slice(1);
  for (let at = 0; at < letters.length; at++) {
    const flag = flags.findShorthand(letters[at]);
    const shown = `'${letters[at]}' in -${letters.slice(at)}`;
    if (flag === undefined) throw new UsageError(`unknown shorthand flag: ${shown}`);
    const rest = letters.slice(at + 1);
    if (rest.length > 1 && rest[0] === "=") {
      setFlag(flags, flag, rest.slice(1));
      return index;
    }
    if (flag.kind === "bool") {
      flags.set(flag, true);
      continue;
    }
    if (rest === "" && ++index === args.length) throw new UsageError(`flag needs an argument: ${shown}`);
    setFlag(flags, flag, rest === "" ? separateValue(flags, flag, args[index]) : rest);
    return index;
  }
  return index;
}

/** Returns the argument after a flag as its value. Between two flags of etcd's tools, that may even be a flag. */
function separateValue(flags: FlagValues, flag: Flag, argument: string): string {
  const next = argument.startsWith("--") ? flags.find(flagNameIn(argument)) : undefined;
  if (next !== undefined && (flag.isOwn || next.isOwn)) throw new UsageError(swallowingText(flag.name, next.name));
  return argument;
}

/** Refuses or notes the slip in a value of an own flag, before that value is set. */
function checkValue(flags: FlagValues, { name, kind, isSelector }: Flag, text: string, value: FlagValue): void {
  const isRepeated = kind !== "strings" && flags.isSet(name) && flags.value(name) !== value;
  if (isSelector && text === "") throw badArguments(`--${name} ${SLIPS.empty}\nGive it a value, or remove it.`);
  const slip = isRepeated ? "repeated" : kind === "strings" ? slipInList(text.split(",")) : slipIn(text);
  if (slip !== undefined) flags.warnings.push(`--${name} ${SLIPS[slip]}${isRepeated ? "; the last one is used" : ""}`);
}

function setFlag(flags: FlagValues, flag: Flag, text: string): void {
  const inside = flagNamesInside(text).flatMap((name) => flags.find(name) ?? []);
  if (inside.some(({ isOwn }) => isOwn || flag.isOwn)) throw new UsageError(`--${flag.name} ${SLIPS.joined}`);
  try {
    const value = readFlagValue(flag, text);
    if (flag.isOwn) checkValue(flags, flag, text, value);
    flags.set(flag, value);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    const name = flag.shorthand === undefined ? `--${flag.name}` : `-${flag.shorthand}, --${flag.name}`;
    // The message omits the value, which may be a password.
    if (!flag.takesBytes && hasRawBytes(text)) throw new UsageError(`invalid argument for "${name}" flag: ${NOT_UTF8}`);
    throw new UsageError(`invalid argument ${JSON.stringify(text)} for "${name}" flag: ${error.message}`);
  }
}

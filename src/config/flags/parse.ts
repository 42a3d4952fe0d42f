/**
 * The command line, read as Go's `flag` package reads it. Unlike there, a flag may not take the next flag for its value
 * if either is Keelson's own.
 */

import { invisibleCharacterIn, pastingMistakeInArguments, withCause } from "../../base/text/pasted.ts";
import { flagNameIn, swallowingText } from "../../terminal/command_line/mod.ts";
import { HIDDEN } from "./environment.ts";
import { findRetiredFlag } from "./retired.ts";
import type { Settings } from "./settings.ts";
import { findFlag } from "./table.ts";

export type ParseResult =
  /** Every flag was read; `rest` is what follows the last one. */
  | { readonly kind: "parsed"; readonly rest: readonly string[] }
  /** `-h` or `--help` was given. */
  | { readonly kind: "help" }
  /** The arguments are invalid. The message is the one that Go's `flag` package gives. */
  | { readonly kind: "error"; readonly message: string; readonly unknownFlag?: string };

/** Returns the arguments with the values of secret flags hidden, for logging. */
export function withoutSecrets(args: readonly string[]): string[] {
  return args.map((argument, at) => {
    const inOne = /^--?([^=]+)=/.exec(argument);
    if (inOne !== null) return findFlag(inOne[1])?.isSecret ? inOne[0] + HIDDEN : argument;
    const before = /^--?([^=]+)$/.exec(args[at - 1] ?? "");
    return before !== null && findFlag(before[1])?.isSecret ? HIDDEN : argument;
  });
}

/**
 * Puts the flags in `args` into `settings`. `-name` and `--name` are the same; a value follows after "=" or as the next
 * argument, for booleans only after "="; the last mention wins; "--" or the first argument that is no flag ends them.
 */
export function parseArguments(args: readonly string[], settings: Settings): ParseResult {
  let index = 0;
  while (index < args.length) {
    const argument = args[index];
    if (argument.length < 2 || argument[0] !== "-") break;
    index++;
    if (argument === "--") break;

    const body = argument.slice(argument[1] === "-" ? 2 : 1);
    if (body === "" || body[0] === "-" || body[0] === "=") {
      return { kind: "error", message: `bad flag syntax: ${argument}` };
    }
    const equals = body.indexOf("=");
    const name = equals < 0 ? body : body.slice(0, equals);
    let text = equals < 0 ? undefined : body.slice(equals + 1);

    const retired = findRetiredFlag(name);
    const flag = findFlag(name) ?? retired?.flag;
    if (flag === undefined) {
      if (name === "help" || name === "h") return { kind: "help" };
      const message = withCause(`flag provided but not defined: -${name}`, invisibleCharacterIn("its name", name));
      return { kind: "error", message, unknownFlag: name };
    }
    const isBoolean = flag.kind === "bool" || flag.kind === "ignored";
    if (text === undefined && isBoolean) text = "true";
    if (text === undefined) {
      if (index === args.length) return { kind: "error", message: `flag needs an argument: -${name}` };
      text = args[index++];
      // Between two of etcd's flags this is accepted, as in etcd.
      const next = findFlag(flagNameIn(text));
      if (next && (flag.isOwn || next.isOwn)) return { kind: "error", message: swallowingText(name, next.name) };
      if (next) settings.verdicts.doubt(next.name, `--${name}`, "swallowing");
    }
    if (retired?.isEssential?.(text)) return { kind: "error", message: `--${name} was removed: ${retired.removal}` };
    const earlier = settings.all().find((setting) => setting.flag === flag);
    if (earlier?.text !== text) {
      settings.verdicts.check(flag, `--${name}`, text);
      if (flag.isOwn && earlier !== undefined) settings.verdicts.doubtRepetition(name, `--${name}`);
    }
    try {
      settings.set(flag, text, "flag");
    } catch (error) {
      const value = flag.isSecret ? HIDDEN : JSON.stringify(text);
      const what = isBoolean
        ? `invalid boolean value ${value} for -${name}`
        : `invalid value ${value} for flag -${name}`;
      return { kind: "error", message: `${what}: ${(error as Error).message}` };
    }
  }
  const rest = args.slice(index);
  // If arguments are left over, the cause may be an invisible character that was pasted between two earlier ones and
  // has joined them. So all arguments are checked.
  const cause = rest.length === 0 ? undefined : pastingMistakeInArguments(args);
  if (cause === undefined) return { kind: "parsed", rest };
  return { kind: "error", message: withCause(`${JSON.stringify(rest[0])} is not a valid flag`, cause) };
}

/** Finds the completion candidates for the last word of a command line. */

import {
  type Command,
  CommandError,
  type Completed,
  findCommand,
  type Flag,
  flagsOf,
  type FlagValues,
  parseFlags,
  UsageError,
} from "../../terminal/command_line/mod.ts";

export interface Candidate {
  readonly text: string;
  readonly about?: string;
}

/** Fetches names, such as keys or users, from a member. `flags` supply the endpoints and the credentials. */
export type NameSource = (
  kind: Exclude<Completed, "file" | readonly string[]>,
  prefix: string,
  flags: FlagValues,
) => Promise<readonly Candidate[]>;

/** `current` is the word at the cursor. `before` holds the words between the program's name and `current`. */
export async function candidatesFor(
  root: Command,
  before: readonly string[],
  current: string,
  names: NameSource,
): Promise<readonly Candidate[] | "files"> {
  const isHelp = before[0] === "help";
  const { path, args } = findCommand(root, isHelp ? before.slice(1) : before);
  const command = path[path.length - 1];
  const flags = flagsOf(path);
  const values = async (kind: Completed | undefined, prefix: string, lead = "") => {
    if (kind === "file") return "files";
    const found = typeof kind === "string" ? await names(kind, prefix, flags) : (kind ?? []).map((text) => ({ text }));
    return found.filter(({ text }) => text.startsWith(prefix)).map((one) => ({ ...one, text: lead + one.text }));
  };

  const open = flagBefore(args, flags);
  const plain = readLeniently(open === undefined ? args : args.slice(0, -1), flags);
  if (open !== undefined) return await values(open.completes, current);
  // The words after `--` are an external command, so files are completed.
  if (args.includes("--")) return "files";
  const named = /^--([^=]+)=(.*)$/s.exec(current);
  if (named !== null) return await values(flags.find(named[1])?.completes, named[2], `--${named[1]}=`);
  if (current.startsWith("-") && !isHelp) {
    return flags.flags().filter(({ name }) => !flags.isSet(name)).map(flagCandidate).filter(({ text }) =>
      text.startsWith(current)
    );
  }
  if (command.subcommands !== undefined) {
    return command.subcommands.filter(({ name, isHidden }) => !isHidden && name.startsWith(current))
      .map(({ name, summary }) => ({ text: name, about: summary }));
  }
  if (isHelp || command.completes === undefined) return [];
  return await values(command.completes[Math.min(plain.length, command.completes.length - 1)], current);
}

function flagCandidate({ name, usage }: Flag): Candidate {
  return { text: `--${name}`, about: usage };
}

/** Returns the flag in the last of `args` if it takes a value, since the user is then typing that value. */
function flagBefore(args: readonly string[], flags: FlagValues): Flag | undefined {
  const last = args.at(-1) ?? "";
  const flag = last.startsWith("--")
    ? flags.find(last.slice(2))
    : /^-.$/.test(last)
    ? flags.findShorthand(last[1])
    : undefined;
  return flag?.kind === "bool" ? undefined : flag;
}

/** Parses the flags and ignores usage errors, because the line is still being typed. */
function readLeniently(args: readonly string[], flags: FlagValues): readonly string[] {
  try {
    return parseFlags(args, flags);
  } catch (error) {
    if (!(error instanceof UsageError || error instanceof CommandError)) throw error;
    return [];
  }
}

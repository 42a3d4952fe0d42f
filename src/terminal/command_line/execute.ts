import leven from "leven";
import { pastingMistakeInArguments, withCause } from "../../base/text/pasted.ts";
import { hasRawBytes } from "../../base/text/raw_text.ts";
import { type Command, CommandError, type Console, ExitCode } from "./command.ts";
import { NOT_UTF8 } from "./flag.ts";
import { findCommand, firstPlain, flagsOf, type Found, parseFlags, UnknownFlagError, UsageError } from "./parse.ts";
import { synonymsOf } from "./synonyms.ts";

/** The maximum edit distance between an unknown name and a name that is suggested for it (cobra's value). */
const SUGGESTION_DISTANCE_MAX = 2;
/**
 * Flags with which other programs take an address. They get specific advice, because a suggestion based on spelling
 * would name an unrelated flag such as --cors.
 */
const ADDRESS_FLAGS: readonly string[] = ["port", "host", "bind", "addr", "address", "url"];

/** Runs the subcommand of `root` that `args` name, prints any error, and returns the exit code. */
export async function execute(root: Command, args: readonly string[], console: Console): Promise<number> {
  const isHelp = args[0] === "help";
  const found = findCommand(root, args.slice(isHelp ? 1 : 0));
  const name = found.path.map((command) => command.name).join(" ");
  try {
    return await (isHelp ? help : run)(found, console) ?? ExitCode.SUCCESS;
  } catch (error) {
    if (error instanceof CommandError) {
      const isExplained = error.code !== ExitCode.BAD_ARGUMENTS || error.message.includes("\n");
      console.error(`Error: ${error.message}\n${isExplained ? "" : `See '${name} --help'.\n`}`);
      return error.code;
    }
    if (!(error instanceof UsageError)) {
      if (!await root.isExpected?.(error)) throw error;
      console.error(`Error: ${(error as Error).message}\n`);
      return ExitCode.ERROR;
    }
    const known = flagsOf(found.path).flags().map((flag) => flag.name);
    const near = error instanceof UnknownFlagError ? flagAdvice(error.flagName, known) : "";
    console.error(
      `Error: ${withCause(error.message, pastingMistakeInArguments(args))}\n${near}See '${name} --help'.\n`,
    );
    return ExitCode.ERROR;
  }
}

async function helpOf(path: readonly Command[]): Promise<string> {
  return (await import("./usage.ts")).helpText(path);
}

async function help({ path, args }: Found, console: Console): Promise<void> {
  const unknown = args[firstPlain(args, flagsOf(path))];
  const { everyday, ...command } = path.at(-1)!;
  if (unknown === "all" && everyday !== undefined) return console.out(await helpOf([command]));
  if (unknown !== undefined && command.run === undefined) throw unknownCommand(path, unknown);
  console.out(await helpOf(path));
}

async function run({ path, args }: Found, console: Console): Promise<number | void> {
  const command = path[path.length - 1];
  const flags = flagsOf(path);
  // If no subcommand has matched, report the unknown command before any error in its flags.
  const unknown = path.length === 1 && command.run === undefined ? args[firstPlain(args, flags)] : undefined;
  if (unknown !== undefined) throw unknownCommand(path, unknown);
  const plain = parseFlags(args, flags);
  // An unknown subcommand is an error. etcd's tools print help and exit with 0, which a script takes for success.
  if (command.run === undefined && plain.length > 0 && !flags.boolean("help")) throw unknownCommand(path, plain[0]);
  if (flags.boolean("help") || command.run === undefined) {
    console.out(await helpOf(path));
    return;
  }
  if (command.argumentCount !== undefined && plain.length !== command.argumentCount) {
    throw new UsageError(`accepts ${command.argumentCount} arg(s), received ${plain.length}`);
  }
  const wrong = plain.find((text) => command.validArguments?.includes(text) === false);
  if (wrong !== undefined) {
    const name = path.map((part) => part.name).join(" ");
    throw new UsageError(`invalid argument ${JSON.stringify(wrong)} for ${JSON.stringify(name)}`);
  }
  const raw = plain.slice(0, command.bytesFrom).findIndex(hasRawBytes);
  if (raw >= 0) throw new UsageError(`cannot use argument ${raw + 1}: ${NOT_UTF8}`);
  for (const [name, text = ""] of Object.entries(console.environment)) {
    if (!/^(?:KEELSON_|ETCDCTL_(?!WATCH_))/.test(name) || !hasRawBytes(text)) continue;
    throw new UsageError(`cannot use ${name}: ${NOT_UTF8}`);
  }
  const unset = (command.requiredFlags ?? []).filter((name) => !flags.isSet(name)).sort();
  if (unset.length > 0) {
    throw new UsageError(`required flag(s) ${unset.map((name) => `"${name}"`).join(", ")} not set`);
  }
  for (const warning of flags.warnings) console.error(`Warning: ${warning}\n`);
  return await command.run({ flags, arguments: plain, console });
}

function unknownCommand(path: readonly Command[], typed: string): UsageError {
  const name = path.map((command) => command.name).join(" ");
  const names = path.at(-1)!.subcommands!.filter(({ isHidden }) => !isHidden).map(({ name }) => name);
  const { guesses = {} } = path.at(-1)!;
  if (Object.hasOwn(guesses, typed)) {
    return new UsageError(`unknown command ${JSON.stringify(typed)} for "${name}"\n${guesses[typed]}`);
  }
  const synonyms = synonymsOf(typed, names);
  const near = synonyms.length > 0 ? synonyms : namesNear(typed, names);
  const suggestions = near.length === 0 ? "" : `\n\nDid you mean this?\n${near.map((text) => `\t${text}\n`).join("")}`;
  return new UsageError(`unknown command ${JSON.stringify(typed)} for "${name}"${suggestions}`);
}

/** Returns a line that suggests a replacement for an unknown flag, or "". */
export function flagAdvice(name: string, known: readonly string[]): string {
  if (name === "lease-grant-timeout") {
    return "etcd has no such flag either: a lease expires after its own TTL, which `lease grant TTL` sets.\n";
  }
  if (ADDRESS_FLAGS.includes(name) && known.includes("listen-client-urls")) {
    return "A member takes its address and port as URLs, for example:\n" +
      "  --listen-client-urls http://localhost:3000 --advertise-client-urls http://localhost:3000\n";
  }
  if (ADDRESS_FLAGS.includes(name) && known.includes("listen-addr")) return "Did you mean --listen-addr HOST:PORT?\n";
  if (ADDRESS_FLAGS.includes(name) && known.includes("port")) {
    return "This command listens only on loopback. Did you mean --port PORT?\n";
  }
  if (ADDRESS_FLAGS.includes(name) && known.includes("endpoints")) return "Did you mean --endpoints HOST:PORT?\n";
  const near = namesNear(name, known).map((text) => `--${text}`);
  return near.length === 0 ? "" : `Did you mean ${near.join(" or ")}?\n`;
}

/** Returns the `names` that `typed` may be a prefix or a misspelling of. */
export function namesNear(typed: string, names: readonly string[]): string[] {
  // A single letter would match too many names.
  if (typed.length < 2) return [];
  const isNear = (name: string) =>
    Math.abs(name.length - typed.length) <= SUGGESTION_DISTANCE_MAX &&
    leven(typed.toLowerCase(), name) <= SUGGESTION_DISTANCE_MAX;
  return names.filter((name) => name.startsWith(typed) || isNear(name));
}

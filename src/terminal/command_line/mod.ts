/**
 * Command lines of etcd's tools: a tree of commands with flags, read and explained as Go's cobra and pflag do, so that
 * scripts written for etcdctl and etcdutl find the same syntax, texts and exit codes.
 *
 * Knows nothing of what the commands do. (The server's own flags follow another package of Go's: see `config/flags`.)
 *
 * Invariants
 * 1. Help goes to standard output with exit code 0; a usage error goes to standard error, with a pointer to the help.
 * 2. Every way out of a command is an exit code; nothing in here ends the process.
 *
 * Read in this order: units, slips, flag, flag_values, command, interaction, parse, usage, synonyms, execute.
 */

export {
  badArguments,
  badFeature,
  type Command,
  CommandError,
  type CommandLog,
  type Console,
  ExitCode,
  failed,
  type Invocation,
  readInput,
} from "./command.ts";
export { execute, flagAdvice, namesNear } from "./execute.ts";
export { type Completed, type Flag, FlagError, type FlagValue, NOT_UTF8, readFlagValue } from "./flag.ts";
export { FlagValues } from "./flag_values.ts";
export { findCommand, flagsOf, parseFlags, UsageError } from "./parse.ts";
export { flagHead, flagsText, flagUsage, rowsText } from "./usage.ts";
export { askConfirmation, Interruption } from "./interaction.ts";
export {
  flagNameIn,
  flagNamesInside,
  readList,
  type Slip,
  slipIn,
  slipInList,
  SLIPS,
  swallowingText,
} from "./slips.ts";
export { DURATION_FORM, parseWithUnit, type Unit, UNIT_FORMS } from "./units.ts";

/** Reads the flags that select a past state, for `backup restore`, `export` and `rollback`. */

import { BackupError, parseMoment, type Target } from "../backup/mod.ts";
import { badArguments, type FlagValues } from "../terminal/command_line/mod.ts";

export function readRevision(flags: FlagValues, name: string): number | undefined {
  if (!flags.isSet(name)) return undefined;
  const revision = Number(flags.integer(name));
  if (revision >= 1 && Number.isSafeInteger(revision)) return revision;
  throw badArguments(`--${name}: ${flags.integer(name)} is not a revision; the first one is 1`);
}

/** Without any of the flags, the target is the newest state. */
export function readTarget(flags: FlagValues): Target {
  const given = ["to-revision", "to-time", "to-last-readable"].filter((name) =>
    flags.isSet(name) && flags.value(name) !== false
  );
  if (given.length > 1) throw badArguments(`--${given[0]} and --${given[1]} are mutually exclusive`);
  const revision = readRevision(flags, "to-revision");
  if (revision !== undefined) return { kind: "revision", revision };
  if (!flags.isSet("to-time")) return { kind: "newest", tolerates: given.length > 0 ? "hole" : undefined };
  try {
    return { kind: "time", ms: parseMoment(flags.string("to-time"), Date.now()) };
  } catch (error) {
    throw error instanceof BackupError ? badArguments(`--to-time: ${error.message}`) : error;
  }
}

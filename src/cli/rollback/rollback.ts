/** Implements `keelson rollback`. */

import { isLastReadable } from "../../backup/mod.ts";
import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import type { Session } from "../../connection/mod.ts";
import { badArguments, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { readTarget } from "../moment.ts";
import { prefixName, prefixWords, readSelection, readWriteOptions } from "./arguments.ts";
import { asCommandError } from "./failure.ts";
import { historyOrigin, offlineOrigin, openCluster, originDoubt, originKind } from "./origin.ts";
import { readPatterns } from "./pattern.ts";
import { reconcile } from "./reconcile.ts";
import { fileTask, type SourceTask, sourceTask } from "./tasks.ts";

/** These flags are refused with --continue and --undo, because the plan file already selects the keys and the state. */
const SELECTING_FLAGS = [
  "prefix",
  "pattern",
  "all",
  "to-revision",
  "to-time",
  "to-last-readable",
  "from",
  "base-revision",
  "only-missing",
];

export async function rollBack(invocation: Invocation): Promise<number> {
  const action = (["continue", "undo"] as const).find((name) => invocation.flags.isSet(name));
  const run = action === undefined ? fromSource(invocation) : fromPlanFile(invocation, action);
  const session = await openCluster(invocation);
  try {
    return await run(session);
  } catch (error) {
    throw await asCommandError(error, session.settings);
  }
}

/** This function and `fromPlanFile` throw a CommandError for invalid flags before a connection is made. */
function fromSource(invocation: Invocation): (session: Session) => Promise<number> {
  const { flags, console } = invocation;
  const { name, ...selection } = readKeys(flags);
  const { prefix } = selection;
  const target = readTarget(flags);
  const kind = originKind(flags);
  if (target.kind === "newest" && kind !== "snapshot" && !isLastReadable(target)) {
    throw badArguments('--to-time or --to-revision is required, for example --to-time "10m ago"');
  }
  if (flags.boolean("overwrite")) throw badArguments("--overwrite needs --continue or --undo");
  const options = readWriteOptions(flags);
  const keepsExistingKeys = flags.boolean("only-missing");
  const subject = `${keepsExistingKeys ? "the missing keys of " : ""}${name}`;
  return async (session) => {
    const origin = kind === "history"
      ? await historyOrigin(session, prefix, target)
      : await offlineOrigin(invocation, prefix, target);
    try {
      if (origin.caveat !== undefined) console.error(`Warning: ${origin.caveat}\n`);
      const task = sourceTask(session, {
        ...options,
        ...selection,
        title: `Rollback of ${subject} to ${origin.description}`,
        source: origin.source,
        keepsOtherKeys: false,
        keepsExistingKeys,
        isFile: kind !== "history",
        async doubts(plan) {
          // Filling a new cluster from another one's data destroys nothing.
          const { update, delete: deleted, unchanged } = plan.summary;
          if (kind === "history" || (keepsExistingKeys ? unchanged : update + deleted) === 0) return [];
          const doubt = await originDoubt(session, prefix, flags.string("from"), origin);
          return doubt === undefined ? [] : [doubt];
        },
        reservedWords: ["rollback", ...prefixWords(RESERVED_PREFIX), ...origin.words],
      });
      return await reconcile(invocation, session, task);
    } finally {
      await origin.close?.();
    }
  };
}

/** The keys that a rollback selects, and their `name` in its title. */
interface Keys extends Pick<SourceTask, "prefix" | "selects" | "isPrefixDerived" | "sourceDoubts" | "noKeysText"> {
  readonly name: string;
}

function readKeys(flags: FlagValues): Keys {
  if (!flags.isSet("pattern")) {
    const prefix = readSelection(flags);
    const hasStar = flags.string("prefix").includes("*");
    const noKeysText = hasStar
      ? 'no key has this prefix in the source. For "*" as a wildcard, use --pattern.'
      : undefined;
    return { prefix, name: prefixName(prefix), noKeysText };
  }
  const other = ["prefix", "all"].find((name) => flags.isSet(name));
  if (other !== undefined) throw badArguments(`--pattern and --${other} are mutually exclusive`);
  const texts = flags.strings("pattern");
  const { prefix, selects, doubts } = readPatterns(texts);
  const noKeysText = 'no key matches in the source. A pattern must match a whole key, unless it ends in "/".';
  return { prefix, selects, name: texts.join(", "), isPrefixDerived: true, sourceDoubts: doubts, noKeysText };
}

function fromPlanFile(invocation: Invocation, action: "continue" | "undo"): (session: Session) => Promise<number> {
  const { flags } = invocation;
  const path = flags.string(action);
  const excluded = [
    ...SELECTING_FLAGS,
    ...action === "continue" ? ["undo", "live-leases", "expired-leases", "held-keys"] : [],
  ];
  const stray = excluded.find((name) => flags.isSet(name));
  if (stray !== undefined) throw badArguments(`--${action} and --${stray} are mutually exclusive`);
  const task = { action, path, overwrites: flags.boolean("overwrite"), leases: readWriteOptions(flags).leases };
  return (session) => reconcile(invocation, session, fileTask(session, task));
}

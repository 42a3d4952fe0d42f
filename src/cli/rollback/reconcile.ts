/** What `rollback` and `import` share: show the difference, ask, write, report. */

import { utf8Text } from "../../base/bytes.ts";
import { formatDuration } from "../../base/duration.ts";
import {
  applyPlan,
  type ExpiredLeases,
  keyCountText,
  type Outcome,
  type Plan,
  planRollback,
  type Source,
} from "../../client/rollback/mod.ts";
import type { Session } from "../../connection/mod.ts";
import { CommandError, type Console, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { prefixNote } from "../prefix_note.ts";
import { badArguments, commandLine, prefixWords, readRevision } from "./arguments.ts";
import { changeLine, conflictLine, noChangeText, outcomeText, skippedLine, summaryText } from "./report.ts";

/** Keys that a preview lists, unless it is a dry run. */
const LISTED_KEYS_MAX = 30;

export interface WriteOptions {
  readonly expiredLeases: ExpiredLeases;
  readonly baseRevision: number | undefined;
}

export interface Task extends WriteOptions {
  readonly title: string;
  readonly prefix: Uint8Array;
  readonly source: Source;
  readonly keepsOtherKeys: boolean;
  /** The command and the flags that select the same keys and state at any later time. */
  readonly words: readonly string[];
  /** The same for Keelson's own keys, if the source has them. */
  readonly reservedWords?: readonly string[];
}

/** Throws a CommandError. */
export function readWriteOptions({ flags }: Invocation): WriteOptions {
  const expiredLeases = flags.string("expired-leases");
  if (expiredLeases !== "skip" && expiredLeases !== "detach") {
    throw badArguments(`--expired-leases takes skip or detach, not ${JSON.stringify(expiredLeases)}`);
  }
  if (flags.string("write-out") !== "simple" && flags.string("write-out") !== "json") {
    throw badArguments("--write-out takes simple or json for this command");
  }
  return { expiredLeases, baseRevision: readRevision(flags, "base-revision") };
}

/** Returns the exit code. With `-w json`, the text goes to standard error and one object to standard output. */
export async function reconcile(invocation: Invocation, session: Session, task: Task): Promise<number> {
  const { flags, console } = invocation;
  const isJson = flags.string("write-out") === "json";
  const line = new LiveLine(console);
  const say = (text: string) => {
    line.clear();
    if (isJson) console.error(text);
    else console.out(text);
  };
  const run: Run = { invocation, session, task, line, say };
  try {
    say(`${task.title}\n`);
    const plan = await preview(run);
    const finish = (outcome?: Outcome) => {
      if (isJson) console.out(`${JSON.stringify({ baseRevision: plan.baseRevision, plan: plan.summary, outcome })}\n`);
      return ExitCode.SUCCESS;
    };
    if (plan.changeCount === 0 || flags.boolean("dry-run")) {
      say(plan.changeCount === 0 ? noChangeText(plan.summary) : "Dry run: nothing was changed.\n");
      return finish();
    }
    if (!flags.boolean("yes") && !await isConfirmed(console, plan)) {
      say("Nothing was changed.\n");
      return ExitCode.ERROR;
    }
    const outcome = await execute(run, plan);
    if (typeof outcome === "number") return outcome;
    finish(outcome);
    if (outcome.conflicts === 0) return ExitCode.SUCCESS;
    throw new CommandError(
      ExitCode.ERROR,
      `other clients changed ${keyCountText(outcome.conflicts)} after revision ${plan.baseRevision} (listed above)\n` +
        `To compare again and overwrite their changes:\n  ${commandLine(invocation, wordsOf(task))}`,
    );
  } finally {
    line.clear();
  }
}

interface Run {
  readonly invocation: Invocation;
  readonly session: Session;
  readonly task: Task;
  readonly line: LiveLine;
  readonly say: (text: string) => void;
}

function wordsOf({ words, expiredLeases }: Task): string[] {
  return expiredLeases === "skip" ? [...words] : [...words, "--expired-leases", expiredLeases];
}

async function preview({ invocation, session, task, line, say }: Run): Promise<Plan> {
  const listedMax = invocation.flags.boolean("dry-run") ? Infinity : LISTED_KEYS_MAX;
  let count = 0, lines = "";
  const list = (text: () => string) => void (count++ < listedMax && (lines += text()));
  const plan = await planRollback(session.caller, task.source, {
    ...task,
    onChange: (change) => list(() => changeLine(change)),
    onSkipped: (change) => list(() => skippedLine(change)),
    onProgress: ({ unchanged }) => {
      if (lines !== "") say(lines);
      lines = "";
      line.show(() => `comparing: ${unchanged + count} keys`);
    },
  });
  if (count > listedMax) say(`  ... and ${count - listedMax} more; --dry-run lists all\n`);
  say(summaryText(plan.summary));
  if (plan.summary.reserved > 0 && task.reservedWords !== undefined) {
    say(`To restore the namespace definitions too:\n  ${commandLine(invocation, task.reservedWords)}\n`);
  }
  invocation.console.error(prefixNote(task.prefix));
  return plan;
}

async function isConfirmed(console: Console, { changeCount }: Plan): Promise<boolean> {
  if (!console.isInputTerminal) {
    throw new CommandError(
      ExitCode.ERROR,
      "nothing was changed: standard input is not a terminal, so the changes cannot be confirmed\n" +
        "Add --yes to write them, or --dry-run to only list them.",
    );
  }
  console.error(`Change ${keyCountText(changeCount)}? [y/N] `);
  for await (const typed of console.input()) return /^y(?:es)?\s*$/i.test(utf8Text(typed));
  return false;
}

/** Returns the exit code if it is interrupted. */
async function execute({ invocation, session, task, line, say }: Run, plan: Plan): Promise<Outcome | number> {
  const { console } = invocation;
  const base = `${plan.baseRevision}`;
  const undo = commandLine(invocation, ["rollback", ...prefixWords(task.prefix), "--to-revision", base]);
  const resume = commandLine(invocation, [...wordsOf(task), "--base-revision", base, "--yes"]);
  // Before the first write, because a killed process prints nothing.
  say(
    `To continue if this is interrupted:\n  ${resume}\nTo undo it, until revision ${base} is compacted:\n  ${undo}\n`,
  );
  const abort = new AbortController();
  let interruption: number | undefined;
  const release = console.onInterrupt((exitCode) => {
    interruption = exitCode;
    abort.abort();
    // A second signal ends the process without waiting for the transactions in flight.
    release();
  });
  const beganMs = performance.now();
  let progress: Outcome | undefined;
  try {
    const outcome = await applyPlan(session.caller, plan, {
      signal: abort.signal,
      onConflict: (conflict) => say(conflictLine(conflict)),
      onProgress: (sofar) => {
        progress = sofar;
        line.show(() => `writing ${keyCountText(plan.changeCount)}: ${outcomeText(sofar)}`);
      },
    });
    say(`Finished in ${formatDuration(Math.round(performance.now() - beganMs))}: ${outcomeText(outcome)}.\n`);
    return outcome;
  } catch (error) {
    line.clear();
    console.error(`Stopped before the end${progress ? `: ${outcomeText(progress)}` : ""}. To continue:\n  ${resume}\n`);
    if (interruption === undefined) throw error;
    return interruption;
  } finally {
    release();
  }
}

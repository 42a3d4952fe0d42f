/** What `rollback` and `import` share: plan, check, ask, write, report. */

import { formatDuration } from "../../base/text/duration.ts";
import {
  applyPlan,
  checkPlan,
  keyCountText,
  type Outcome,
  type Plan,
  PrefixCheck,
  type ReplanOptions,
} from "../../client/rollback/mod.ts";
import { clusterName, type Session } from "../../connection/mod.ts";
import { askConfirmation, ExitCode, failed, Interruption, type Invocation } from "../../terminal/command_line/mod.ts";
import { harmlessJson, LiveLine } from "../../terminal/output/mod.ts";
import { refusal } from "../target.ts";
import { commandLine } from "./arguments.ts";
import { PlanFiles, type Task } from "./tasks.ts";
import { changeLine, conflictLine, noChangeText, outcomeText, skippedLine, summaryText } from "./report.ts";

/** Keys that a preview lists, unless it is a dry run. */
const LISTED_KEYS_MAX = 30;

interface Run {
  readonly invocation: Invocation;
  readonly session: Session;
  readonly task: Task;
  readonly files: PlanFiles;
  readonly signal: AbortSignal;
  readonly line: LiveLine;
  readonly say: (text: string) => void;
}

/**
 * Runs a rollback or an import, from planning its changes to writing them, and returns the exit code. With `-w json`,
 * the text goes to standard error and one JSON object to standard output.
 */
export async function reconcile(invocation: Invocation, session: Session, task: Task): Promise<number> {
  const { flags, console } = invocation;
  const line = new LiveLine(console);
  const files = new PlanFiles(invocation, session);
  const say = (text: string) => {
    line.clear();
    if (flags.string("write-out") === "json") console.error(text);
    else console.out(text);
  };
  const interruption = new Interruption(console);
  // A second signal ends the process without waiting for the transactions in flight.
  interruption.signal.addEventListener("abort", interruption.release);
  try {
    return await perform({ invocation, session, task, files, signal: interruption.signal, line, say });
  } catch (error) {
    if (interruption.exitCode === undefined) throw error;
    return interruption.exitCode;
  } finally {
    line.clear();
    interruption.release();
    await files.close();
  }
}

async function perform(run: Run): Promise<number> {
  const { invocation, invocation: { flags, console }, session, task, files, say } = run;
  const plan = await preview(run);
  const findings = await checkPlan(session.caller, plan, task);
  const obstacles = flags.boolean("skip-checks") ? [] : findings.obstacles;
  const doubts = flags.boolean("force") ? [] : await doubtsOf(task, plan, findings.doubts);
  const interrupted = plan.changeCount === 0 ? [] : await files.interrupted(run.signal);
  const warnings = [...findings.warnings, ...interrupted.map((path) => interruptedText(invocation, path))];
  for (const warning of warnings) console.error(`Warning: ${warning}\n`);
  const printJson = (outcome?: Outcome) => {
    if (flags.string("write-out") !== "json") return;
    const { baseRevision, summary } = plan;
    const planFile = outcome && files.path;
    console.out(`${harmlessJson({ baseRevision, plan: summary, obstacles, doubts, warnings, outcome, planFile })}\n`);
  };
  if (obstacles.length > 0 || (doubts.length > 0 && !flags.boolean("dry-run"))) {
    printJson();
    throw refusal(doubts, obstacles);
  }
  for (const doubt of doubts) console.error(`Warning: ${doubt} Writing needs --force.\n`);
  const { alreadyDone, conflicts } = plan.summary;
  if (flags.boolean("dry-run") || plan.changeCount + alreadyDone + conflicts === 0) {
    say(plan.changeCount === 0 ? noChangeText(plan.summary, task.noKeysText) : "Dry run: nothing was changed.\n");
    printJson();
    return ExitCode.SUCCESS;
  }
  if (plan.changeCount > 0 && !flags.boolean("yes") && !await isConfirmed(run, plan)) {
    say("Nothing was changed.\n");
    return ExitCode.ERROR;
  }
  const outcome = await execute(run, plan);
  printJson(outcome);
  if (outcome.conflicts === 0) return ExitCode.SUCCESS;
  throw failed(
    `${task.isContinued ? "an --undo or " : ""}other clients changed ${
      keyCountText(outcome.conflicts)
    } meanwhile (listed above)\n` +
      `To overwrite their changes:\n  ${
        commandLine(invocation, [
          ...task.overwriteWords ?? continueWords(files),
          "--overwrite",
          ...overrideWords(invocation, files),
        ])
      }`,
  );
}

/** Returns every doubt that --force would waive, so that one refusal shows them all. */
async function doubtsOf(task: Task, plan: Plan, found: readonly string[]): Promise<string[]> {
  const ofPlan = task.doubts === undefined || plan.changeCount === 0 ? [] : [...await task.doubts(plan), ...found];
  return [...task.sourceDoubts ?? [], ...ofPlan];
}

function interruptedText(invocation: Invocation, path: string): string {
  return "An interrupted run has already changed keys with this prefix, and the undo of this run leaves those. " +
    `To reverse them too, run afterwards:\n  ${commandLine(invocation, ["rollback", "--undo", path])}`;
}

/**
 * Returns the override flags to repeat in a suggested command. --force is repeated only if it accepted a plan from
 * another cluster: a --force that was given for the prefix must not disable the cluster check later.
 */
function overrideWords({ flags }: Invocation, { isForeign }: PlanFiles): string[] {
  return [...isForeign ? ["--force"] : [], ...flags.boolean("skip-checks") ? ["--skip-checks"] : []];
}

function continueWords({ path }: PlanFiles): string[] {
  return ["rollback", "--continue", path];
}

async function preview({ invocation, task, files, signal, line, say }: Run): Promise<Plan> {
  const listedMax = invocation.flags.boolean("dry-run") ? Infinity : LISTED_KEYS_MAX;
  let count = 0;
  let lines = "";
  const list = (text: () => string) => void (count++ < listedMax && (lines += text()));
  const listeners: ReplanOptions = {
    signal,
    onChange: (change) => list(() => changeLine(change)),
    onSkipped: (change) => list(() => skippedLine(change)),
    onConflict: (conflict) => lines += conflictLine(conflict, task.isContinued === true),
    onProgress: ({ unchanged, alreadyDone }) => {
      if (lines !== "") say(lines);
      lines = "";
      line.show(() => `comparing: ${unchanged + alreadyDone + count} keys`);
    },
  };
  const plan = await task.plan(files, listeners, (title) => say(`${title}\n`));
  if (count > listedMax) say(`  ... and ${count - listedMax} more; --dry-run lists all\n`);
  say(summaryText(plan.summary));
  if (plan.summary.reserved > 0 && task.reservedWords !== undefined) {
    say(`To restore the namespace definitions too:\n  ${commandLine(invocation, task.reservedWords)}\n`);
  }
  if (!task.isPrefixDerived) invocation.console.error(new PrefixCheck(plan.prefix).note);
  return plan;
}

async function isConfirmed({ invocation: { console }, session, signal }: Run, { changeCount }: Plan): Promise<boolean> {
  if (!console.isInputTerminal) {
    throw failed(
      "nothing was changed: standard input is not a terminal, so the changes cannot be confirmed\n" +
        "Add --yes to write them, or --dry-run to only list them.",
    );
  }
  signal.throwIfAborted();
  const asked = askConfirmation(console, clusterName(session.settings), `Change ${keyCountText(changeCount)}?`);
  const interrupted = new Promise<never>((_, reject) => signal.addEventListener("abort", reject));
  return await Promise.race([asked, interrupted]);
}

async function execute({ invocation, session, task, files, signal, line, say }: Run, plan: Plan): Promise<Outcome> {
  const overrides = overrideWords(invocation, files);
  const resume = commandLine(invocation, [...continueWords(files), ...overrides, "--yes"]);
  // Save the plan file before printing a command that names it. The conflict report can print such a command too.
  if (plan.changeCount > 0 || (plan.summary.conflicts > 0 && task.overwriteWords === undefined)) await files.keep();
  if (plan.changeCount > 0) {
    // The plan attaches keys to live leases, and by default an undo neither deletes such keys nor detaches them.
    const leases = plan.summary.leaseKept > 0 ? ["--held-keys", "remove"] : [];
    const undo = commandLine(invocation, ["rollback", "--undo", files.path, ...overrides, ...leases]);
    // Print these commands before the first write, because the process may be killed while it writes.
    say(`To continue if this is interrupted:\n  ${resume}\nTo undo it:\n  ${undo}\n`);
    say("That file has the old and the new values. Delete it when you need neither.\n");
  }
  const beganMs = performance.now();
  let progress: Outcome | undefined;
  try {
    const outcome = await applyPlan(session.caller, plan, {
      signal,
      onConflict: (conflict) => say(conflictLine(conflict, task.isContinued === true)),
      onProgress: (sofar) => {
        progress = sofar;
        line.show(() => `writing ${keyCountText(plan.changeCount)}: ${outcomeText(sofar)}`);
      },
    });
    say(`Finished in ${formatDuration(Math.round(performance.now() - beganMs))}: ${outcomeText(outcome)}.\n`);
    return outcome;
  } catch (error) {
    line.clear();
    invocation.console.error(
      `Stopped before the end${progress ? `: ${outcomeText(progress)}` : ""}. To continue:\n  ${resume}\n`,
    );
    throw error;
  }
}

/** The process of one life. isolation.ts starts it, and passes the order as its input. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { Context } from "../robustness/context.ts";
import { lifeNameOf, type Outcome, type PlacedOrder } from "./isolation.ts";
import { live } from "./life.ts";
import { pairsOf } from "./pairs.ts";
import { planOf, withSteps } from "./plan.ts";
import { soak, SOAK_SETUP } from "./soak.ts";

const TICKS_PER_SECOND = 100;

const { subject, seed, without, task, id, outcomePath } = await Bun.stdin.json() as PlacedOrder;
const settings = { subject, guest: undefined, seed, port: id, isLong: false, rounds: undefined };
const context = new Context(lifeNameOf(seed), settings);
const plan = planOf(seed, without);
const { story, happened, verifiedCount, registers, setup, site } = "steps" in task
  ? await live(
    context,
    plan.setup,
    (life) => life.run(withSteps(plan, task.steps), () => Date.now() > (task.endsAtMs ?? Infinity)),
  )
  : await live(context, SOAK_SETUP, (life) => soak(life, task.soakMinutes));
if (story.violations.length === 0) rmSync(dirname(context.directory), { recursive: true });
const outcome: Outcome = {
  violations: story.violations,
  lines: story.lines,
  directory: context.directory,
  pairs: pairsOf(happened.slice(0, verifiedCount), setup),
  eventCount: happened.length,
  ending: story.ending,
  wholeSeconds: site.errors.wholeMs / 1000,
  excusedCount: site.errors.excusedCount,
  operationCount: registers.operationCount,
  cpuSeconds: cpuSeconds(),
};
writeFileSync(outcomePath, JSON.stringify(outcome));
process.exit(0);

/** The CPU time of this process and its ended children: utime, stime, cutime and cstime of proc_pid_stat(5). */
function cpuSeconds(): number {
  const ticks = readFileSync("/proc/self/stat", "utf8").split(") ")[1]!.split(" ").slice(11, 15);
  return ticks.reduce((sum, each) => sum + Number(each), 0) / TICKS_PER_SECOND;
}

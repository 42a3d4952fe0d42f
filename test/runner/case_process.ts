/**
 * Runs one case in a process of its own: the suite's main file again, with an assignment in its environment. A case
 * that crashes, hangs or blocks the event loop cannot affect another, and whatever it leaves running is killed.
 */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { MissingRequirement } from "./requirement.ts";
import { type Period, processTree, recordStalls, slownessOf, stallDuring } from "./starvation.ts";

const ASSIGNMENT_VARIABLE = "KEELSON_ASSIGNMENT";
/** The unit of CPU times in /proc. */
const TICKS_PER_SECOND = 100;

/** What the runner has decided for one run of a case. */
export interface Assignment {
  readonly name: string;
  /** The file that exports the case, if `findCases` found it. */
  readonly file?: string | undefined;
  /** The command under test. */
  readonly subject: string;
  readonly seed: number;
  /** The first of the ports that the case may use. */
  readonly port: number;
}

export interface Outcome {
  readonly verdict: "ok" | "FAIL" | "skip" | "inconclusive";
  readonly detail: string;
  /** Set if the case has failed only because an operation was too slow. */
  readonly slowPeriod?: Period;
  /** The CPU time of the case, and of the processes that it has waited for. */
  readonly cpuSeconds?: number;
}

/** The process groups of the running cases. */
const groups = new Set<number>();

export function killRunningCases(): void {
  for (const group of groups) killGroup(group);
}

export async function runInProcess(assignment: Assignment, timeoutMs: number | undefined): Promise<Outcome> {
  const roots: number[] = [];
  const takeStalls = recordStalls(() => roots.flatMap(processTree));
  const child = spawn(process.execPath, [Bun.main, ...process.argv.slice(2)], {
    // No test may ask the instance metadata service of the machine that it runs on for credentials.
    env: { ...process.env, AWS_EC2_METADATA_DISABLED: "true", [ASSIGNMENT_VARIABLE]: JSON.stringify(assignment) },
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    detached: true,
  });
  const group = child.pid!;
  groups.add(group);
  roots.push(group);
  let timer: ReturnType<typeof setTimeout> | undefined;
  const exited = new Promise<string>((resolve) => child.once("exit", (code, signal) => resolve(`${code ?? signal}`)));
  const outcome = await new Promise<Outcome>((resolve) => {
    const fail = (detail: string) => resolve({ verdict: "FAIL", detail });
    child.once("message", (message) => resolve(message as Outcome));
    void exited.then((status) => fail(`its process ended with ${status} before it had a result`));
    if (timeoutMs !== undefined) timer = setTimeout(() => fail(`no result after ${timeoutMs / 1000} s`), timeoutMs);
  });
  clearTimeout(timer);
  const stalls = takeStalls();
  killGroup(group);
  groups.delete(group);
  await exited;
  const stall = outcome.slowPeriod && stallDuring(outcome.slowPeriod, stalls);
  if (stall === undefined) return outcome;
  return { ...outcome, verdict: "inconclusive", detail: `${stall.evidence}: ${outcome.detail}` };
}

/** The assignment, if this is the process of a case. Programs that the case starts do not inherit it. */
export const ownAssignment: Assignment | undefined = takeAssignment();

function takeAssignment(): Assignment | undefined {
  const text = process.env[ASSIGNMENT_VARIABLE];
  delete process.env[ASSIGNMENT_VARIABLE];
  return text === undefined ? undefined : JSON.parse(text);
}

/** Runs the case and reports to the runner, which then kills this process. */
export async function runAndReport(run: () => Promise<string | void>): Promise<never> {
  process.once("disconnect", () => killGroup(process.pid));
  const outcome = await run().then((remark): Outcome => ({ verdict: "ok", detail: remark ?? "" }), outcomeOfError);
  process.send!({ ...outcome, cpuSeconds: cpuSeconds() });
  return await new Promise<never>(() => {});
}

export function outcomeOfError(error: unknown): Outcome {
  const detail = error instanceof Error ? error.message : String(error);
  if (error instanceof MissingRequirement) return { verdict: "skip", detail };
  return { verdict: "FAIL", detail, slowPeriod: slownessOf(error)?.period };
}

function cpuSeconds(): number | undefined {
  if (process.platform !== "linux") return undefined;
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ");
  // utime, stime, cutime and cstime of proc(5).
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}

function killGroup(group: number): void {
  try {
    process.kill(-group, "SIGKILL");
  } catch {
    // All of its processes have ended.
  }
}

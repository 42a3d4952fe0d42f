/** Runs test/interop/judge on a recorded history. */
import { executeOrThrow } from "../../processes/execute.ts";
import { isInconclusiveForbidden } from "../../runner/starvation.ts";
import { programPath } from "../tools.ts";

/** Porcupine may take a minute for one key, and another one to draw a violation. */
const TIMEOUT_MS = 600_000;
const EXAMPLES_MAX = 3;

/** `applied` counts those writes in doubt that took effect, and `linearized` the steps that Porcupine has ordered. */
type Count =
  | "writes"
  | "reads"
  | "serializableReads"
  | "inDoubt"
  | "applied"
  | "linearized"
  | "events"
  | "silentWatches"
  | "leases"
  | "keepAlives"
  | "expiries";

export interface Verdict {
  /** The first few of each kind. */
  readonly violations: readonly { readonly kind: string; readonly text: string }[];
  /** The keys whose history was too long for Porcupine. */
  readonly inconclusive: readonly string[];
  /** A count of 0 is missing. */
  readonly counts: Partial<Record<Count, number>>;
  /** The longest time between two acknowledged writes, and the fault during which it began. */
  readonly pauseMs: number;
  readonly pauseDuring: string;
}

export async function judgeHistory(path: string): Promise<Verdict> {
  const { stdout } = await executeOrThrow(programPath("judge"), [path], { timeoutMs: TIMEOUT_MS });
  return concluded(JSON.parse(stdout) as Verdict, isInconclusiveForbidden());
}

/**
 * Handles a history that was too long for Porcupine. That is a violation if the run must be conclusive. Otherwise this
 * prints a line that the CI scripts list.
 */
export function concluded(verdict: Verdict, mustConclude: boolean): Verdict {
  const { inconclusive, violations } = verdict;
  if (inconclusive.length === 0) return verdict;
  const examples = inconclusive.slice(0, EXAMPLES_MAX).join(", ");
  const text = `linearizability of ${inconclusive.length} keys, too long for Porcupine: ${examples}`;
  if (mustConclude) return { ...verdict, violations: [...violations, { kind: "inconclusive", text }] };
  console.log(`inconclusive ${text}`);
  return verdict;
}

/** Throws if the history has a violation, or if it has none of something that is `required`. */
export function expectSound({ violations, counts }: Verdict, required: readonly Count[]): void {
  if (violations.length > 0) throw new Error(violations.map(({ kind, text }) => `${kind}: ${text}`).join("\n"));
  const missing = required.filter((name) => counts[name] === undefined);
  if (missing.length > 0) throw new Error(`the history has no ${missing.join(" and no ")}: ${JSON.stringify(counts)}`);
}

export function describeCounts({ counts }: Pick<Verdict, "counts">): string {
  const { writes = 0, reads = 0, inDoubt = 0, applied = 0, events = 0, leases = 0, keepAlives = 0 } = counts;
  return `${writes} writes, ${reads + (counts.serializableReads ?? 0)} reads, ${inDoubt} writes in doubt ` +
    `(${applied} applied), ${events} events, ${leases} leases, ${keepAlives} keep-alives`;
}

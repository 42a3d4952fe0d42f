/**
 * The one list of the product's faults that a test tolerates. Each is named by the title of its entry in
 * docs/reference/known-limits.md, and tolerated only in the listed file. `test/tidy` checks both.
 *
 * Fix a fault before you think of adding it here. When it is fixed, delete its row, its tolerance and its known limit.
 */

export interface KnownFault {
  /** The file below `test` that tolerates it. */
  readonly file: string;
  /** All that this file tolerates. */
  readonly symptom: string;
}

export const KNOWN_FAULTS = {
  "A write times out although its member is healthy": {
    file: "interop/cases/degraded.ts",
    symptom: "Calls at a follower time out, or its waiting locks end, after only one end of its connections was reset.",
  },
  "A token expires early": {
    file: "simulation/world/failovers.ts",
    symptom:
      "The client of a member that an event has taken out of service logs in again, and its old token is not tried.",
  },
  "Watches that resume with a new token": {
    file: "interop/cases/identity_streams.ts",
    symptom: "A compaction cancels the watches of Go's client while they resume.",
  },
  "A member takes another's entry of the list": {
    file: "simulation/deployment/judge.ts",
    symptom: "The cluster is whole only after a restart of the member that an outdated DNS record has misled.",
  },
  "Empty members found a second cluster": {
    file: "simulation/deployment/exemptions.ts",
    symptom: "Reads are stale after a quorum of empty members has met while DNS did not list the others.",
  },
  "A killed restore leaves its WAL": {
    file: "drill/events/disasters.ts",
    symptom: "A repeated restore refuses the separate WAL directory of the killed one.",
  },
  "Many stalled uploads from one address": {
    file: "robustness/cases/unfinished_requests.ts",
    symptom: "Other callers at the same address are refused.",
  },
} as const satisfies Record<string, KnownFault>;

export type KnownFaultTitle = keyof typeof KNOWN_FAULTS;

/** Returns the line that reports a tolerated fault. The CI scripts list such lines, and the simulation counts them. */
export function expectedFailureOf(title: KnownFaultTitle): string {
  return `expected failure: ${title}`;
}

/**
 * Runs `work`, which must fail with an error that matches `symptom`. Any other error is passed on. Success is an error
 * too, since the manual would then state a limit that is gone. If the fault depends on timing, `work` is repeated until
 * it fails, at most `attemptsMax` times.
 */
export async function expectFailure(
  title: KnownFaultTitle,
  symptom: RegExp,
  work: () => Promise<unknown>,
  { attemptsMax = 1 } = {},
): Promise<string> {
  const line = expectedFailureOf(title);
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof Error && symptom.test(error.message))) throw error;
      return attemptsMax === 1 ? line : `${line} (in attempt ${attempt} of at most ${attemptsMax})`;
    }
  }
  throw new Error(`this has passed, although the manual states the known limit "${title}"`);
}

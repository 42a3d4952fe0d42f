/** What the runner knows about a case, and how it finds the cases of a suite. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { ownAssignment } from "./case_process.ts";
import { MissingRequirement, type Requirement } from "./requirement.ts";
import { slownessOf } from "./starvation.ts";

export interface CaseDescription {
  readonly name: string;
  /** What it shows, for --list. */
  readonly about: string;
  /** More names by which --only selects it. */
  readonly aliases?: readonly string[];
  /** Moves the case from `.ci/nightly` to `.ci/run`. It must be short, and depend on no race and no clock. */
  readonly isGate?: true;
  /** Moves the case to `.ci/release`, because it is slow and seldom fails. The value is the reason. */
  readonly release?: string;
  /** Checked, installed or built before the case starts. */
  readonly needs?: readonly Requirement[];
  /** It judges by real time, or depends on elections or disks, so no other case runs beside it. */
  readonly isTimed?: boolean;
  /** The case is killed, and fails, after this time. Default: 15 minutes, and no limit with --long. */
  readonly timeoutMs?: number;
}

export function tierOf({ isGate, release }: CaseDescription): string {
  if (release !== undefined) return "release";
  return isGate ? "ci" : "nightly";
}

/** The file that exports each case, relative to the directory of its suite. */
export const CASE_FILES = new WeakMap<CaseDescription, string>();

/** Every case that a file in `directory` or below exports, sorted by name. The process of a case loads only its file. */
export async function findCases<Case extends CaseDescription>(directory: string): Promise<Case[]> {
  const found = new Set<Case>();
  const own = ownAssignment?.file;
  for (const file of own === undefined ? readdirSync(directory, { recursive: true, encoding: "utf8" }) : [own]) {
    if (!file.endsWith(".ts")) continue;
    for (const exported of Object.values(await import(join(directory, file))).flat()) {
      if (!isCase(exported)) continue;
      found.add(exported as Case);
      CASE_FILES.set(exported as Case, file);
    }
  }
  const cases = [...found].sort((a, b) => a.name < b.name ? -1 : 1);
  const repeated = cases.find(({ name }, index) => name === cases[index + 1]?.name);
  if (repeated !== undefined) throw new Error(`two cases in ${directory} are called ${repeated.name}`);
  const timed = cases.find(({ isGate, isTimed }) => isGate && isTimed);
  if (timed !== undefined) throw new Error(`${timed.name} judges by real time, so it cannot be in the gate`);
  return cases;
}

function isCase(value: unknown): boolean {
  return typeof value === "object" && value !== null && "name" in value && "about" in value && "run" in value;
}

/** The error of a failed case, followed by the last lines of its servers' logs and the location of its files. */
export function withEvidence(error: unknown, context: { readonly directory: string; logTails(): string }): Error {
  if (error instanceof MissingRequirement) return error;
  const text = error instanceof Error ? error.message : String(error);
  const message = `${text}\n${context.logTails()}its files are kept in ${context.directory}`;
  return new Error(message, { cause: slownessOf(error) });
}

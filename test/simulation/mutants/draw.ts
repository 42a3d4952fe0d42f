/**
 * Draws changes of the product's decisions at random: a condition negated or ignored, or a limit moved.
 *
 * Each has a probe, which changes no behavior and counts the decisions that the mutant would change. A seed in which it
 * counts none runs exactly as it does without the mutant.
 */

import { globSync } from "node:fs";
import { lineNumber, readSource } from "../../tidy/source_text.ts";
import { withDeploymentLimits } from "../deployment/limits.ts";
import { isSmallLimit } from "../small_limits.ts";
import type { Random } from "../world/random.ts";
import { type Change, ROOT, sourceOf } from "./change.ts";

export interface Area {
  readonly name: string;
  readonly world: "members" | "deployments";
  /** In `src`. */
  readonly files: readonly string[];
}

export interface Mutant extends Change {
  readonly area: Area;
  /** `condition` counts where the text in `probed` is true. The others count wherever it is evaluated. */
  readonly kind: "negation" | "condition" | "limit";
  /** For a limit, these are its uses in its own file. It may have others. */
  readonly probed: readonly (readonly [start: number, end: number])[];
}

export const AREAS: readonly Area[] = [
  { name: "raft", world: "members", files: ["cluster/raft/**/*.ts"] },
  { name: "wal", world: "members", files: ["storage/wal/{wal,reader,record,tail,scan*,cursor,directory,purge}.ts"] },
  { name: "autopilot", world: "deployments", files: ["cluster/autopilot/*.ts"] },
  {
    name: "capacity",
    world: "deployments",
    files: [
      "member/common/memory_limits.ts",
      "member/space/{backlog,capacity,capacity_model,reclaimer,peer_capacity}.ts",
    ],
  },
  { name: "shares", world: "deployments", files: ["member/namespaces/{shares,gate}.ts"] },
  { name: "admission", world: "deployments", files: ["transport/admission/{budget,pools,wait_queue}.ts"] },
  {
    name: "backup",
    world: "deployments",
    files: ["backup/archiver/*.ts", "backup/{choice,survivor,replay,target}.ts", "storage/wal/follower.ts"],
  },
  { name: "rollback", world: "deployments", files: ["client/rollback/*.ts"] },
];

const NEGATIONS: Readonly<Record<string, string>> = {
  "===": "!==",
  "!==": "===",
  "<": ">=",
  "<=": ">",
  ">": "<=",
  ">=": "<",
};
/** With the first name, number or string of its right operand, which is evaluated whenever the comparison is. */
const COMPARISON = /(?<= )([=!]==|[<>]=?)(?= (?:[-!(\s]|await |typeof |new )*(\d[\w.]*|[\w$]+|"[^"]*"|`[^`]*`))/dg;
/** A numeric constant. */
const LIMIT = /^((?:export )?const ([A-Z_]+) = )([\d(][^;\n]*);$/gm;

/** From each area in turn. */
export function drawMutants(random: Random, count: number): Mutant[] {
  const candidates = AREAS.map(mutantsIn);
  return Array.from({ length: count }, (_, i) => candidates[i % AREAS.length])
    .flatMap((left) => left.splice(random.below(left.length), 1));
}

export function mutantsIn(area: Area): Mutant[] {
  const files = globSync(area.files.map((pattern) => `src/${pattern}`), { cwd: ROOT });
  return files.sort().flatMap((file) => mutantsOf(area, file));
}

/** Only insertions that end with parentheses, so those of several mutants may nest. worker.ts has `probeMutant`. */
export function probeOf({ file, kind, probed }: Mutant, number: number): Change[] {
  const [open, close] = kind === "condition"
    ? [`(probeMutant(${number}, `, "))"]
    : [`(probeMutant(${number}, true), `, ")"];
  return probed.flatMap(([start, end]) => [
    { file, position: start, before: "", after: open },
    { file, position: end, before: "", after: close },
  ]);
}

export function mutantText({ file, position, before, after }: Mutant): string {
  const text = sourceOf(file);
  const context = before.length > 3 ? "" : `${text.slice(0, position).split("\n").at(-1)!.trim().slice(-50)} `;
  const change = `${context}${before} -> ${after.replace(before, "...")}`;
  return `${file}:${lineNumber(text, position)}: ${change}`.replace(/\s+/g, " ");
}

function mutantsOf(area: Area, file: string): Mutant[] {
  const text = sourceOf(file);
  const { codeOnly } = readSource(text);
  const found: Mutant[] = [];
  const add = (kind: Mutant["kind"], position: number, before: string, after: string, probed: Mutant["probed"]) => {
    const isAssertion = /^\s*assert\(/.test(text.slice(text.lastIndexOf("\n", position) + 1));
    if (!isAssertion) found.push({ area, kind, file, position, before, after, probed });
  };
  for (const { index } of codeOnly.matchAll(/(?<=\bif )\(/g)) {
    const end = endOfParentheses(codeOnly, index);
    const condition = text.slice(index, end);
    add("negation", index, condition, `(!${condition})`, [[index, end]]);
    // It is still evaluated, since it may have effects.
    add("condition", index, condition, `(${condition} && false)`, [[index, end]]);
  }
  for (const { index, 1: operator, indices } of codeOnly.matchAll(COMPARISON)) {
    add("negation", index, operator, NEGATIONS[operator], [indices![2]!]);
  }
  for (const { index, 0: line, 1: start, 2: name, 3: value } of text.matchAll(LIMIT)) {
    // One that the simulation replaces would not move.
    if (area.world === "members" ? isSmallLimit(line) : withDeploymentLimits(line, file) !== line) continue;
    const factor = /^0\.|^\d+ \/ /.test(value) ? 1.5 : 10;
    const uses = [...codeOnly.matchAll(new RegExp(`(?<!const |typeof )\\b${name}\\b`, "dg"))]
      .map(({ indices }) => indices![0]!);
    for (const operator of "*/") add("limit", index, line, `${start}(${value}) ${operator} ${factor};`, uses);
  }
  return found;
}

function endOfParentheses(code: string, start: number): number {
  let end = start + 1;
  for (let depth = 1; depth > 0; end++) depth += code[end] === "(" ? 1 : code[end] === ")" ? -1 : 0;
  return end;
}

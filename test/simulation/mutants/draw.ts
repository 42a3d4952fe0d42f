/** Draws changes of the product's decisions at random: a condition negated or removed, or a limit moved. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { withDeploymentLimits } from "../deployment/limits.ts";
import type { Feature } from "../deployment/setup.ts";
import type { Random } from "../world/random.ts";
import type { Mutant } from "../worlds.ts";

export interface Area {
  readonly name: string;
  readonly files: readonly string[];
  /** The features of the deployments that exercise it. */
  readonly features: readonly Feature[];
}

export const AREAS: readonly Area[] = [
  {
    name: "autopilot",
    files: ["src/cluster/autopilot/*.ts"],
    features: ["processes", "network", "membership", "old-disks", "restores", "backup"],
  },
  {
    name: "capacity",
    files: ["src/member/core/capacity*.ts", "src/member/space/{capacity,reclaimer,peer_capacity}.ts"],
    features: ["processes", "quota", "disk", "memory", "tenants"],
  },
  { name: "shares", files: ["src/member/namespaces/{shares,gate}.ts"], features: ["quota", "tenants"] },
  { name: "admission", files: ["src/transport/admission/{budget,pools,wait_queue}.ts"], features: ["bursts"] },
  {
    name: "backup",
    files: ["src/backup/archiver/*.ts", "src/backup/{choice,survivor,replay,target}.ts"],
    features: ["processes", "network", "membership", "restores", "backup"],
  },
];

const ROOT = join(import.meta.dirname, "../../..");
const NEGATIONS: Readonly<Record<string, string>> = {
  "===": "!==",
  "!==": "===",
  "<": ">=",
  "<=": ">",
  ">": "<=",
  ">=": "<",
};
/** Comments and assertions decide nothing. */
const NO_DECISION = /^\s*(?:\/\/|\/?\*|assert\()/;
/** A numeric constant, or the first of several in one declaration. */
const LIMIT = /^((?:export )?const [A-Z_]+ = )([\d(][^;\n]*?)(;$|,(?= [A-Z_]+ = ))/gm;

export function drawMutants(random: Random, count: number): { area: Area; mutant: Mutant }[] {
  const candidates = AREAS.map(({ files }) => globSync([...files], { cwd: ROOT }).sort().flatMap(mutantsOf));
  return Array.from({ length: count }, (_, i) => {
    const left = candidates[i % AREAS.length];
    return { area: AREAS[i % AREAS.length], mutant: left.splice(random.below(left.length), 1)[0] };
  });
}

export function mutantText({ file, position, before, after }: Mutant): string {
  const lines = readFileSync(join(ROOT, file), "utf8").slice(0, position).split("\n");
  const context = before.length > 3 ? "" : `${lines.at(-1)!.trim().slice(-50)} `;
  return `${file}:${lines.length}: ${context}${before} -> ${after}`.replace(/\s+/g, " ");
}

function mutantsOf(file: string): Mutant[] {
  const text = readFileSync(join(ROOT, file), "utf8");
  const found: Mutant[] = [];
  const add = (position: number, before: string, ...afters: string[]): void => {
    if (NO_DECISION.test(text.slice(text.lastIndexOf("\n", position) + 1))) return;
    for (const after of afters) found.push({ file, position, before, after });
  };
  for (const { index } of text.matchAll(/(?<=\bif )\(/g)) {
    const condition = parenthesized(text, index);
    add(index, condition, `(!${condition})`, "(false)");
  }
  for (const { index, 0: operator } of text.matchAll(/(?<= )(?:[=!]==|[<>]=?)(?= )/g)) {
    add(index, operator, NEGATIONS[operator]);
  }
  for (const { index, 0: line, 1: start, 2: value, 3: end } of text.matchAll(LIMIT)) {
    // One that the simulation replaces would not move.
    if (withDeploymentLimits(line, file) !== line) continue;
    const factor = /^0\.|^\d+ \/ /.test(value) ? 1.5 : 10;
    add(index, line, `${start}(${value}) * ${factor}${end}`, `${start}(${value}) / ${factor}${end}`);
  }
  return found;
}

/** From the opening parenthesis at `start` to the one that closes it. */
function parenthesized(text: string, start: number): string {
  let end = start + 1;
  for (let depth = 1; depth > 0; end++) depth += text[end] === "(" ? 1 : text[end] === ")" ? -1 : 0;
  return text.slice(start, end);
}

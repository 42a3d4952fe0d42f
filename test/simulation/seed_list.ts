/**
 * The fixed list of seeds: lines of a seed, or of a first and a last one with a hyphen, and what they are there for. A seed
 * that has found something stays only until a change of the product or the world gives it another course.
 */

import { readFileSync } from "node:fs";

const LISTS = { members: "./seeds.txt", deployments: "./deployment/seeds.txt", programs: "./programs/seeds.txt" };

export function readSeedList(kind: keyof typeof LISTS): number[] {
  return parseSeedList(readFileSync(new URL(LISTS[kind], import.meta.url), "utf8"));
}

export function parseSeedList(text: string): number[] {
  const seeds = new Set<number>();
  for (const line of text.split("\n")) {
    const found = /^(\d+)(?:-(\d+))?(?:\s|$)/.exec(line);
    if (found === null) {
      if (line.trim() !== "" && !line.startsWith("#")) throw new Error(`not a seed: "${line}"`);
      continue;
    }
    const first = Number(found[1]);
    const last = Number(found[2] ?? found[1]);
    for (let seed = first; seed <= last; seed++) seeds.add(seed);
  }
  return [...seeds];
}

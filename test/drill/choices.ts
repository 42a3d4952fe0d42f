import { createHash } from "node:crypto";
import { Random } from "../robustness/context.ts";

/**
 * Each named choice has its own random generator, so that a new feature or event changes few of a seed's other choices.
 */
export function randomFor(...names: (string | number)[]): Random {
  return new Random(createHash("md5").update(names.join("/")).digest().readUInt32LE());
}

export function pick<T>(random: Random, choices: readonly T[]): T {
  return choices[random.below(choices.length)]!;
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  return items.map((item) => ({ item, rank: random.next() })).sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}

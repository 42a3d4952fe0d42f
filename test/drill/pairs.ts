/** Which pairs of (event, event) and (event, feature) the drills on this machine have met, and which never. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { isPossibleAt } from "./events/event.ts";
import { EVENTS } from "./events/mod.ts";
import { chooseSetup, featuresAt, type Setup } from "./setup.ts";

/** This many setups contain every combination of two features that can occur. */
const SETUP_COUNT = 500;

/** An event that took place. */
export interface Occurrence {
  readonly name: string;
  /** The cluster's size, or undefined if another event changed it meanwhile. */
  readonly size: number | undefined;
  /** The time at which it began to act, after any wait for other events. */
  readonly beganMs: number;
  readonly endedMs: number;
}

/** Two events meet if they overlap. An event meets the features of its life, and the size that the cluster has then. */
export function pairsOf(occurrences: readonly Occurrence[], setup: Setup): string[] {
  return occurrences.flatMap(({ name, size, beganMs, endedMs }, i) => [
    ...occurrences.slice(i + 1).filter((other) => other.beganMs < endedMs && beganMs < other.endedMs)
      .map((other) => pairOf(name, other.name)),
    ...featuresAt(setup, size).map((feature) => `${name} with ${feature}`),
  ]);
}

function pairOf(name: string, other: string): string {
  return [name, other].sort().join(" + ");
}

export function possiblePairs(): Set<string> {
  const pairs = new Set<string>();
  for (let seed = 0; seed < SETUP_COUNT; seed++) {
    const setup = chooseSetup(seed);
    const { size } = setup;
    const all = EVENTS.filter((event) => isPossibleAt(event, setup, size)).map(({ name }) => ({
      name,
      size,
      beganMs: 0,
      endedMs: 1,
    }));
    for (const pair of pairsOf(all, setup)) pairs.add(pair);
  }
  const procedures = EVENTS.filter(({ isProcedure }) => isProcedure);
  for (const { name } of procedures) for (const other of procedures) pairs.delete(pairOf(name, other.name));
  return pairs;
}

/** A file with a pair on each line. Several runs may append to it at once. */
export class MetPairs {
  readonly #path: string;
  readonly #possible = possiblePairs();

  constructor(path: string) {
    this.#path = path;
  }

  add(pairs: readonly string[]): void {
    const known = this.#read();
    mkdirSync(dirname(this.#path), { recursive: true });
    appendFileSync(this.#path, [...new Set(pairs).difference(known)].map((pair) => `${pair}\n`).join(""));
  }

  missing(): Set<string> {
    return this.#possible.difference(this.#read());
  }

  /** The pairs never met, on a line for each event. */
  report(): string {
    const missing = [...this.missing()].sort();
    const byEvent = Map.groupBy(missing, (pair) => /^.*? (\+|with) /.exec(pair)![0]);
    const lines = [...byEvent].map(([start, pairs]) =>
      `  ${start}${pairs.map((p) => p.slice(start.length)).join(", ")}`
    );
    return [`${missing.length} of ${this.#possible.size} pairs were never met (${this.#path})`, ...lines].join("\n");
  }

  #read(): Set<string> {
    return new Set(existsSync(this.#path) ? readFileSync(this.#path, "utf8").split("\n") : []);
  }
}

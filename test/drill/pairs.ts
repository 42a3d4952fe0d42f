/** Which pairs of (event, event) and (event, feature) the drills on this machine have met, and which never. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { EVENTS } from "./events/mod.ts";
import { chooseSetup, type Feature } from "./setup.ts";

/** So many setups have every combination of two features that can occur. */
const SETUP_COUNT = 500;

/** Two events meet in one episode. An event meets the features of its life. */
export function pairsOf(events: readonly string[], features: Iterable<Feature>): string[] {
  return events.flatMap((event, i) => [
    ...events.slice(i + 1).map((other) => [event, other].sort().join(" + ")),
    ...[...features].map((feature) => `${event} with ${feature}`),
  ]);
}

export function possiblePairs(): Set<string> {
  const seen = new Set<string>(), pairs = new Set<string>();
  for (let count = 0; count < SETUP_COUNT; count++) {
    const setup = chooseSetup(count);
    const events = EVENTS.filter((event) => event.isPossible?.(setup) ?? true).map(({ name }) => name);
    for (const event of events) for (const feature of setup.features) pairs.add(`${event} with ${feature}`);
    if (seen.has(events.join())) continue;
    seen.add(events.join());
    for (const pair of pairsOf(events, [])) pairs.add(pair);
  }
  return pairs;
}

/** A file with a pair on each line. Several runs may append to it at once. */
export class MetPairs {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  add(pairs: readonly string[]): void {
    const known = this.#read();
    mkdirSync(dirname(this.#path), { recursive: true });
    appendFileSync(this.#path, [...new Set(pairs).difference(known)].map((pair) => `${pair}\n`).join(""));
  }

  /** The pairs never met, on a line for each event. */
  report(): string {
    const possible = possiblePairs(), missing = [...possible.difference(this.#read())].sort();
    const byEvent = Map.groupBy(missing, (pair) => /^.*? (\+|with) /.exec(pair)![0]);
    const lines = [...byEvent].map(([start, pairs]) =>
      `  ${start}${pairs.map((p) => p.slice(start.length)).join(", ")}`
    );
    return [`${missing.length} of ${possible.size} pairs were never met (${this.#path})`, ...lines].join("\n");
  }

  #read(): Set<string> {
    return new Set(existsSync(this.#path) ? readFileSync(this.#path, "utf8").split("\n") : []);
  }
}

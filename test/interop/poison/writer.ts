/**
 * A client that alone writes its prefix, one put at a time. So it knows every byte that a list must return, and that its
 * watchers must receive.
 */
import type { Random } from "../../simulation/world/random.ts";
import { until } from "../../harness/until.ts";
import type { Endpoint, Pair } from "./protocols.ts";

const KEY_COUNT = 4;
/** Sizes are spread evenly over the powers of two up to this, which exceeds the largest pooled buffer. */
const VALUE_SIZE_MAX = 1200 * 1024;
const CATCH_UP_MS = 60_000;

export class Writer {
  writtenSize = 0;
  readonly #prefix: string;
  readonly #endpoints: readonly Endpoint[];
  readonly #random: Random;
  readonly #filler: string;
  readonly #puts: Pair[] = [];
  /** For each watcher, the number of puts that it has received, or -1 until it is established. */
  readonly #seenCounts: number[] = [];
  readonly #watching = new AbortController();
  #watchFailure: Error | undefined = undefined;

  constructor(prefix: string, endpoints: readonly Endpoint[], random: Random) {
    this.#prefix = prefix;
    this.#endpoints = endpoints;
    this.#random = random;
    this.#filler = Buffer.from(random.fill(new Uint8Array(VALUE_SIZE_MAX * 1.5))).toString("base64");
  }

  /** Watches at every member, and twice at the first, which then shares the encoded events. */
  watch(): Promise<void> {
    for (const endpoint of [...this.#endpoints, this.#endpoints[0]]) {
      this.#follow(endpoint).catch((cause) => {
        this.#watchFailure ??= new Error(`a watch of ${this.#prefix}: ${cause}`, { cause });
      });
    }
    return this.#catchUp();
  }

  stopWatching(): void {
    this.#watching.abort();
  }

  async write(count: number): Promise<void> {
    const random = this.#random;
    for (let i = 0; i < count; i++) {
      const start = random.below(VALUE_SIZE_MAX);
      const size = Math.floor(VALUE_SIZE_MAX ** random.between(0, 1));
      const put: Pair = [this.#prefix + random.below(KEY_COUNT), this.#filler.slice(start, start + size)];
      this.#puts.push(put);
      this.writtenSize += size;
      await random.pick(this.#endpoints).put(...put);
      await this.check(random.pick(this.#endpoints));
    }
    await this.#catchUp();
  }

  /** Throws unless the endpoint has the last value of each key. */
  async check(endpoint: Endpoint): Promise<void> {
    const expected = [...new Map(this.#puts)].sort(([a], [b]) => a < b ? -1 : 1);
    const found = await endpoint.list(this.#prefix);
    for (let i = 0; i < Math.max(expected.length, found.length); i++) expectPair("a list", expected[i], found[i]);
  }

  async #follow(endpoint: Endpoint): Promise<never> {
    const index = this.#seenCounts.push(-1) - 1;
    let count = 0;
    for await (const puts of endpoint.watch(this.#prefix, this.#watching.signal)) {
      for (const put of puts) expectPair(`event ${count}`, this.#puts[count++], put);
      this.#seenCounts[index] = count;
    }
    throw new Error("it has ended");
  }

  async #catchUp(): Promise<void> {
    const isOver = () => this.#watchFailure !== undefined || this.#seenCounts.every((n) => n === this.#puts.length);
    await until(isOver, `the watchers of ${this.#prefix} have every put`, { timeoutMs: CATCH_UP_MS });
    if (this.#watchFailure !== undefined) throw this.#watchFailure;
  }
}

function expectPair(what: string, expected: Pair | undefined, found: Pair | undefined): void {
  if (expected?.[0] === found?.[0] && expected?.[1] === found?.[1]) return;
  let at = 0;
  while (at < (expected?.[1].length ?? 0) && expected![1][at] === found?.[1][at]) at++;
  const show = (pair: Pair | undefined) =>
    pair === undefined
      ? "nothing"
      : `${pair[0]} of size ${pair[1].length}, ${JSON.stringify(pair[1].slice(at, at + 16))}`;
  throw new Error(`${what} differs at offset ${at}: expected ${show(expected)}, got ${show(found)}`);
}

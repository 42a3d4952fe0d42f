import { Scheduler, TimeAccount } from "../../transport/admission/mod.ts";
import { concatBytes } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import { type Metric, metricsPieces } from "../prometheus/mod.ts";

/**
 * The page of /metrics, which may have tens of thousands of lines. Scrapes that arrive while it is being written get
 * the same result. So the scheduler charges the CPU time to the page itself, and not to any one client.
 */
export class MetricsPage {
  readonly #scheduler: Scheduler;
  readonly #account = new TimeAccount();
  readonly #collect: () => Metric[];
  #writing: Promise<Uint8Array<ArrayBuffer>> | undefined;

  constructor(clock: Clock, collect: () => Metric[]) {
    this.#scheduler = Scheduler.of(clock);
    this.#collect = collect;
  }

  read(): Promise<Uint8Array<ArrayBuffer>> {
    return this.#writing ??= this.#write().finally(() => this.#writing = undefined);
  }

  async #write(): Promise<Uint8Array<ArrayBuffer>> {
    const encoder = new TextEncoder();
    const pieces: Uint8Array[] = [];
    await this.#scheduler.wait(this.#account);
    const metrics = this.#collect().sort((a, b) => a.name < b.name ? -1 : 1);
    for (const piece of metricsPieces(metrics)) {
      pieces.push(encoder.encode(piece));
      await this.#scheduler.pace(this.#account);
    }
    return concatBytes(pieces);
  }
}

/** The events that the Watch screen has collected. They are still collected for a while after the user has left it. */

import { batch, type Signal, signal } from "@preact/signals";
import { firstKey } from "../../base/bytes.ts";
import { timesOf } from "../../client/inspect/mod.ts";
import { Inspect } from "../../client/messages/mod.ts";
import type { Watch, WatchEvent } from "../../client/mod.ts";
import { readThroughOutages } from "../parts/follow.ts";
import { count } from "../parts/format.ts";
import { shownKey } from "../parts/names.ts";
import { Recent } from "../parts/recent.ts";
import { checkReplacement, noteRevision } from "../replacement.ts";
import { etcd, explain, isOutage } from "../session.ts";

const EVENTS_MAX = 1000;
/** The maximum total size in bytes of the retained events' values. */
const EVENTS_SIZE_MAX = 50_000_000;
/** The watches end this long after the user has left the screen, so that a forgotten tab does not load the member. */
const AWAY_MS_MAX = 600_000;

/** One key, or the keys from `from` up to `to`. Without `to`, there is no end. */
export type WatchedRange = { readonly key: Uint8Array } | { readonly from: Uint8Array; readonly to?: Uint8Array };

export interface EventRow {
  /** A sequence number that identifies the event. */
  readonly number: number;
  readonly revision: number;
  readonly key: Uint8Array;
  readonly name: string;
  /** When the change was applied. It is undefined until that has been read, and 0n if there is no record. */
  readonly timeMs: Signal<bigint | undefined>;
  readonly value: Uint8Array | undefined;
  readonly isCreation: boolean;
  /** Undefined for a creation, and if a compaction has removed it. */
  readonly previous: Uint8Array | undefined;
}

export class Feed {
  /** The events, the newest first, and the number of all that have arrived. It does not change during a pause. */
  readonly shown = signal<{ readonly events: readonly EventRow[]; readonly total: number }>({ events: [], total: 0 });
  readonly chosen = signal<EventRow | undefined>(undefined);
  readonly isPaused = signal(false);
  readonly isBegun = signal(false);
  /** The error that has ended the watches, or "". */
  readonly problem = signal("");
  /** Says why the events are incomplete, or is "". */
  readonly gap = signal("");
  readonly #ranges: readonly WatchedRange[];
  readonly #recent = new Recent<EventRow>(EVENTS_MAX, EVENTS_SIZE_MAX, (one, other) => one.revision < other.revision);
  #total = 0;
  #running: AbortController | undefined;
  #awayTimer: ReturnType<typeof setTimeout> | undefined;
  #isDrawDue = false;
  #isDating = false;

  constructor(ranges: readonly WatchedRange[]) {
    this.#ranges = ranges;
  }

  /** Starts the watches, unless they are running. Returns the function to call when the user leaves the screen. */
  enter(): () => void {
    clearTimeout(this.#awayTimer);
    if (this.#running === undefined) void this.#run();
    return () => this.#awayTimer = setTimeout(() => this.stop(), AWAY_MS_MAX);
  }

  stop(): void {
    clearTimeout(this.#awayTimer);
    this.#running?.abort();
    this.#running = undefined;
  }

  togglePause(): void {
    this.isPaused.value = !this.isPaused.value;
    this.#draw();
  }

  /** Reads the times that the shown events lack. An event may arrive long after its change, as after an outage. */
  async date(): Promise<void> {
    if (this.#isDating) return;
    const events = this.shown.value.events.filter(({ timeMs }) => timeMs.value === undefined);
    const changes = events.map(({ key, revision }) => ({ key, mod_revision: BigInt(revision) }));
    this.#isDating = true;
    // After a failure, the next call tries again.
    const times = await timesOf(etcd.call, changes).catch(() => []);
    this.#isDating = false;
    batch(() => times.forEach((timeMs, index) => events[index].timeMs.value = timeMs));
  }

  async #run(): Promise<void> {
    const { signal } = this.#running = new AbortController();
    this.problem.value = "";
    if (this.#total > 0) this.gap.value = "Some events may be missing, because the watch was stopped for a while.";
    try {
      const watches = this.#ranges.map((range) => this.#watch(range, signal));
      await Promise.all([
        Promise.all(watches.map(({ begun }) => begun)).then(() => this.isBegun.value = true),
        ...watches.map((watch, index) => this.#read(watch, this.#ranges[index], signal)),
      ]);
    } catch (error) {
      if (signal.aborted) return;
      this.problem.value = explain(error);
      this.stop();
    }
  }

  #watch(range: WatchedRange, signal: AbortSignal, fromRevision?: number): Watch {
    return etcd.watch(range, { signal, hasPrevious: true, fromRevision, waitsForReady: fromRevision !== undefined });
  }

  /** After a compaction, a watch skips to the present. Another one then reads the events that the history still has. */
  async #read(first: Watch, range: WatchedRange, signal: AbortSignal): Promise<void> {
    let next = await first.begun;
    for (let watch = first;; watch = this.#watch(range, signal, next)) {
      for await (const event of watch) {
        if (event.type === "reset") break;
        this.#add(event);
        next = event.revision + 1;
      }
      noteRevision(next - 1);
      const oldest = await oldestRevision(range, signal);
      if (oldest <= next) continue;
      this.gap.value = `Events before revision ${count(oldest)} may be missing, because they were compacted.`;
      next = oldest;
    }
  }

  #add(event: Exclude<WatchEvent, { type: "reset" }>): void {
    const key = event.type === "put" ? event.entry.keyBytes : event.keyBytes;
    const value = event.type === "put" ? event.entry.bytes : undefined;
    const previous = event.previous?.bytes;
    const { revision } = event;
    const isCreation = event.type === "put" && event.entry.version === 1;
    const timeMs = signal<bigint | undefined>(undefined);
    const row = { number: ++this.#total, revision, key, isCreation, name: shownKey(key), timeMs, value, previous };
    this.#recent.add(row, (value?.length ?? 0) + (previous?.length ?? 0));
    // Render at most once per animation frame, however many events arrive.
    if (!this.#isDrawDue) requestAnimationFrame(() => this.#draw());
    this.#isDrawDue = true;
  }

  #draw(): void {
    this.#isDrawDue = false;
    if (!this.isPaused.value) this.shown.value = { events: this.#recent.newestFirst(), total: this.#total };
  }
}

/** Resolves to the compact revision. If the data has been replaced, the feed is dropped first, which aborts `signal`. */
async function oldestRevision(range: WatchedRange, signal: AbortSignal): Promise<number> {
  const key = "key" in range ? range.key : range.from;
  const request = { key: firstKey(key), before_revision: 1n };
  let oldest = 0;
  await readThroughOutages(signal, async () => {
    await checkReplacement(signal);
    oldest = Number((await etcd.call(Inspect.history, request, { signal })).compact_revision);
  }, (_, error) => {
    if (!isOutage(error)) throw error;
  });
  return oldest;
}

/** Measures which clients and keys load this member, but only while someone asks. */

import { create } from "@bufbuild/protobuf";
import { bytesFromLatin1, latin1 } from "../../base/bytes.ts";
import {
  type Load,
  LoadKind,
  LoadSchema,
  type TopResponse,
  TopResponseSchema,
} from "../../gen/keelson/v1/inspect_pb.ts";
import type { Clock } from "../../io/clock.ts";
import type { WatchStream } from "../../state/watch/mod.ts";
import { LOAD_WINDOW_MS } from "./limits.ts";
import {
  addFigures,
  type Figures,
  figuresOf,
  folderOf,
  instanceOf,
  instanceSubject,
  LOAD_COLUMNS,
  noFigures,
  type Subject,
  SubjectKind,
  subjectOfKeys,
  wholeClientOf,
} from "./load_figures.ts";
import { evenSample, LoadSampler } from "./load_sampler.ts";

/** A member reports this many clients, and as many keys and prefixes: the largest of each column. */
const REPORTED_COUNT = 300;

const KINDS: Readonly<Partial<Record<SubjectKind, LoadKind>>> = {
  [SubjectKind.USER]: LoadKind.USER,
  [SubjectKind.ADDRESS]: LoadKind.ADDRESS,
  [SubjectKind.KEY]: LoadKind.KEY,
  [SubjectKind.PREFIX]: LoadKind.PREFIX,
};

/** An open watch stream. Its client is resolved only when it is counted. */
export interface MeteredStream {
  readonly stream: Pick<WatchStream, "watcherCount" | "rangesAt">;
  readonly client: () => Subject;
}

/** What is counted during one measurement. */
export class LoadWindow {
  /** Small calls would crowd the rare lists and large writes out of one sample, although those may cost more. */
  readonly smallCalls: LoadSampler = new LoadSampler();
  readonly largeCalls: LoadSampler = new LoadSampler();
  readonly responses: LoadSampler = new LoadSampler();
  readonly #clients = new Map<Subject, Figures>();
  readonly #keys = new Map<Subject, Figures>();
  #hasSkippedWatchers = false;

  /** Counts `figures`, `weight` times, for a client. The keys share them equally. */
  count(client: Subject, keys: readonly Subject[], figures: Figures, weight: number): void {
    addFigures(figuresOf(this.#clients, client), figures, weight);
    for (const subject of keys) addFigures(figuresOf(this.#keys, subject), figures, weight / keys.length);
  }

  /** Counts an even sample of the watchers of all streams. */
  countWatchers(streams: ReadonlySet<MeteredStream>): void {
    let watcherCount = 0;
    for (const { stream } of streams) watcherCount += stream.watcherCount;
    const sample = evenSample(watcherCount);
    this.#hasSkippedWatchers = sample.length < watcherCount;
    const figures = { ...noFigures(), watchers: 1 };
    let start = 0;
    let next = 0;
    for (const { stream, client } of streams) {
      const first = next;
      const end = start + stream.watcherCount;
      while (next < sample.length && sample[next] < end) next++;
      if (next > first) {
        const ranges = stream.rangesAt(sample.slice(first, next).map((position) => position - start));
        const keys = ranges.map(({ key, rangeEnd }) => subjectOfKeys(key, rangeEnd));
        this.count(client(), keys, figures, (next - first) * watcherCount / sample.length);
      }
      start = end;
    }
  }

  /** Returns rates. Unlike in the response to a client, a prefix's figures include those of all that is below it. */
  report(seconds: number, isByAddress: boolean = false): TopResponse {
    const total = noFigures();
    const clients = new Map<Subject, Figures>();
    for (const [subject, figures] of this.#clients) {
      addFigures(total, figures);
      addFigures(figuresOf(clients, isByAddress ? subject : wholeClientOf(subject)), figures);
    }
    const tree = new Map<Subject, Figures>();
    for (const [subject, figures] of this.#keys) {
      for (let at: Subject | undefined = subject; at !== undefined; at = folderOf(at)) {
        addFigures(figuresOf(tree, at), figures);
      }
    }
    const loadsOf = (table: Map<Subject, Figures>): Load[] =>
      busiestOf(table, REPORTED_COUNT).map(([subject, figures]) => loadOf(subject, ratesOf(figures, seconds)));
    const samplers = [this.smallCalls, this.largeCalls, this.responses];
    return create(TopResponseSchema, {
      total: ratesOf(total, seconds),
      clients: loadsOf(clients),
      isByAddress,
      keys: loadsOf(tree),
      isEstimate: this.#hasSkippedWatchers || samplers.some(({ isSampling }) => isSampling),
    });
  }
}

export class LoadMeter {
  /** The measurement in progress. While there is none, a call costs only the check of this field. */
  window: LoadWindow | undefined = undefined;
  /** A watch stream is in this set while it is open. */
  readonly streams: Set<MeteredStream> = new Set();
  readonly #clock: Clock;
  #measuring: Promise<(isByAddress: boolean) => TopResponse> | undefined = undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves within LOAD_WINDOW_MS. All who ask meanwhile share one measurement. */
  async measure(isByAddress: boolean): Promise<TopResponse> {
    this.#measuring ??= new Promise((resolve) => {
      const window = this.window = new LoadWindow();
      const startMs = this.#clock.monotonicMs();
      this.#clock.after(LOAD_WINDOW_MS, () => {
        this.window = this.#measuring = undefined;
        window.countWatchers(this.streams);
        const seconds = (this.#clock.monotonicMs() - startMs) / 1000;
        const reports = new Map<boolean, TopResponse>();
        resolve((isSplit) => {
          if (!reports.has(isSplit)) reports.set(isSplit, window.report(seconds, isSplit));
          return reports.get(isSplit)!;
        });
      });
    });
    return (await this.#measuring)(isByAddress);
  }
}

/**
 * Returns at most `count` entries. The columns take turns in choosing their next largest, so that idle watchers, for
 * example, cannot displace the writers. Among equals, a prefix precedes what is below it.
 */
export function busiestOf(table: Map<Subject, Figures>, count: number): [Subject, Figures][] {
  const rankings = LOAD_COLUMNS.map((column) =>
    [...table].filter(([, figures]) => figures[column] > 0)
      .sort(([a, ofA], [b, ofB]) => ofB[column] - ofA[column] || a.length - b.length)
  );
  const chosen = new Map<Subject, Figures>();
  for (let rank = 0; rank < count; rank++) {
    for (const ranking of rankings) {
      if (rank < ranking.length && chosen.size < count) chosen.set(...ranking[rank]);
    }
  }
  return [...chosen];
}

export function loadOf(subject: Subject, figures: Figures): Load {
  const instance = instanceOf(subject);
  if (instance !== undefined) {
    const { user, address } = instance;
    if (user === "") return loadOf(`${SubjectKind.ADDRESS}${address}`, figures);
    return { ...loadOf(`${SubjectKind.USER}${user}`, figures), address };
  }
  return create(LoadSchema, {
    kind: KINDS[subject[0] as SubjectKind],
    name: bytesFromLatin1(subject.slice(1)),
    ...figures,
  });
}

/** Returns undefined for a kind of a later release. */
export function subjectOf({ kind, name, address }: Load): Subject | undefined {
  if (address !== "") return instanceSubject(latin1(name), address);
  const letter = Object.values(SubjectKind).find((one) => KINDS[one] === kind);
  return letter && `${letter}${latin1(name)}`;
}

function ratesOf(figures: Figures, seconds: number): Figures {
  return { ...addFigures(noFigures(), figures, 1 / seconds), watchers: figures.watchers };
}

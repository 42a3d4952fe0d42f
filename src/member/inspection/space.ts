import { EMPTY_BYTES, latin1 } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { RecordView } from "../../state/mvcc/mod.ts";
import type { Replica } from "../common/mod.ts";
import { folderEnd } from "./folder.ts";
import { CLIENT_KEYS, type Reader } from "./reader.ts";
import { clip, includes, prefixSpan } from "../../base/key_spans.ts";

/** Maximum folders that are tracked. At the limit, the smaller half is forgotten. */
export const SPACE_FOLDERS_MAX = 4096;
/** Folder names are truncated to this many bytes. */
const SPACE_NAME_SIZE_MAX = 256;

export interface SpaceQuery {
  readonly prefix: Uint8Array;
  /** The separator of folder names. It must not be empty, unless `endOf` ignores it. */
  readonly delimiter: Uint8Array;
  readonly limit: number;
}

/** The space used by a folder or a single key. Sizes are as the quota counts them. */
export interface SpaceUse {
  readonly name: Uint8Array;
  readonly isFolder: boolean;
  readonly keyCount: number;
  readonly oldRevisionCount: number;
  readonly liveSize: number;
  readonly historySize: number;
}

export interface SpaceProgress {
  readonly countedRevisions: number;
  readonly totalRevisions: number;
  /** Returns the largest folders and keys so far. It is a function because sorting them takes time. */
  readonly uses: () => readonly SpaceUse[];
  readonly total: SpaceUse;
}

type Counter = { -readonly [Field in keyof SpaceUse]: SpaceUse[Field] };

/** Counting a row costs several times as much as the walk charges for visiting it. */
const STEP_BUDGET = JOB_STEP_BUDGET / 4;

/**
 * Measures space in one pass over the history, in the order of the keys. So a folder is complete before the next begins,
 * and forgetting the smaller ones changes neither the largest nor their sizes. `endOf` returns where the name of a key's
 * folder ends, or undefined if it is in none.
 */
export function* measureSpace(
  reader: Pick<Reader, "store" | "spans">,
  query: SpaceQuery,
  endOf: typeof folderEnd = measuredEnd,
): Generator<SpaceProgress, void, undefined> {
  const { prefix, delimiter, limit } = query;
  const { store } = reader;
  const record = new RecordView();
  const total = counterOf(prefix, true);
  let counters = new Map<string, Counter>();
  const largest = (count: number) =>
    [...counters].sort(([, a], [, b]) => b.liveSize + b.historySize - a.liveSize - a.historySize).slice(0, count);
  const uses = () => largest(limit).map(([, counter]) => counter);
  const totalRevisions = store.sizes().rowCount;
  const walk = store.walkRows(prefix);
  let countedRevisions = 0;
  // The count begins again if a snapshot replaces the store.
  while (reader.store === store) {
    const readable = clip(reader.spans(), prefixSpan(prefix));
    walk.step(STEP_BUDGET, (row) => {
      store.readHead(row, record);
      const key = record.bytes.subarray(record.keyStart, record.keyEnd);
      if (!includes(readable, key)) return;
      countedRevisions++;
      const end = endOf(key, prefix.length, delimiter);
      const name = key.subarray(prefix.length, end);
      const id = latin1(name);
      let counter = counters.get(id);
      if (counter === undefined) {
        if (counters.size === SPACE_FOLDERS_MAX) counters = new Map(largest(SPACE_FOLDERS_MAX / 2));
        counters.set(id, counter = counterOf(name.slice(), end !== undefined));
      }
      const size = store.chargedSizeOf(row);
      for (const one of [counter, total]) add(one, size, store.isLive(row));
    });
    if (walk.isDone || readable.length === 0) {
      return yield { countedRevisions, totalRevisions: countedRevisions, uses, total };
    }
    yield { countedRevisions, totalRevisions: Math.max(totalRevisions, countedRevisions), uses, total };
  }
  yield* measureSpace(reader, query, endOf);
}

/** Like `measureSpace`, but finds the largest single key of the whole store, without regard to permissions. */
export function measureLargestKey(replica: Replica): Generator<SpaceProgress, void, undefined> {
  const reader = {
    get store() {
      return replica.keyspace.store;
    },
    spans: () => [CLIENT_KEYS],
  };
  const query = { prefix: EMPTY_BYTES, delimiter: EMPTY_BYTES, limit: 1 };
  return measureSpace(reader, query, (key) => truncatedEnd(key, 0, undefined));
}

/** Like `folderEnd`, but truncates a very long name, which then stands for all keys with that prefix. */
function measuredEnd(key: Uint8Array, prefixSize: number, delimiter: Uint8Array): number | undefined {
  return truncatedEnd(key, prefixSize, folderEnd(key, prefixSize, delimiter));
}

function truncatedEnd(key: Uint8Array, prefixSize: number, end: number | undefined): number | undefined {
  const endMax = prefixSize + SPACE_NAME_SIZE_MAX;
  return (end ?? key.length) > endMax ? endMax : end;
}

function counterOf(name: Uint8Array, isFolder: boolean): Counter {
  return { name, isFolder, keyCount: 0, oldRevisionCount: 0, liveSize: 0, historySize: 0 };
}

function add(counter: Counter, size: number, isLive: boolean): void {
  if (isLive) {
    counter.keyCount++;
    counter.liveSize += size;
  } else {
    counter.oldRevisionCount++;
    counter.historySize += size;
  }
}

import { assert } from "../../base/assert.ts";
import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, equalBytes, latin1 } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Job, JobState } from "../../base/steps.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Logger } from "../../io/log.ts";
import { NO_ROW, RecordView, type RowObserver, type Store, ValueWindow } from "../../state/mvcc/mod.ts";
import {
  decodeDefinition,
  DEFINITIONS_END,
  DEFINITIONS_PREFIX,
  type NamespaceDefinition,
  quoted,
  sizeProblemOf,
} from "./definition.ts";
import { Namespace } from "./namespace.ts";
import { hasPrefix, PrefixTable } from "./prefix_table.ts";
import { overlap } from "./ranges.ts";
import type { Tenant } from "./tenant.ts";

/** Maximum definitions that are read. Each change of a definition rebuilds the whole lookup table synchronously. */
export const NAMESPACES_MAX = 4096;

export interface DirectoryParts {
  readonly log: Logger;
  readonly entropy: Entropy;
  readonly runJob: (job: Job) => void;
}

/** A namespace definition, as read from its key under the reserved prefix. */
export interface StoredDefinition {
  readonly name: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  /** The parsed definition, or an error message if it is invalid. */
  readonly definition: NamespaceDefinition | string;
  /** The namespace, if the definition is in effect. Otherwise `ignoredFor` gives the reason. */
  namespace: Namespace | undefined;
  ignoredFor: string | undefined;
}

/** The namespaces that one MVCC store defines, with their usage. It follows every change of that store. */
export class Directory implements RowObserver {
  readonly store: Store;
  /** A definition was written since the last `reload`. */
  isStale = false;
  readonly #parts: DirectoryParts;
  readonly #record = new RecordView();
  /** The definitions, keyed and ordered by their names in Latin-1. */
  #stored = new Map<string, StoredDefinition>();
  #storedByRow = new Map<number, StoredDefinition>();
  /** The namespaces in effect, ordered by prefix. */
  #namespaces: Namespace[] = [];
  #table = new PrefixTable<Namespace>([]);
  #withReadOnly: Namespace[] = [];
  #uncounted: Namespace[] = [];
  #hasJob = false;
  /** Loads definitions that are only on disk, as any may be after a start. They take effect once they are read. */
  readonly #window: ValueWindow;
  #requested = new Set<number>();
  readonly #onLoaded: () => void;

  /** `onLoaded` is called when definitions have been read from the disk, so that a `reload` is due. */
  constructor(store: Store, parts: DirectoryParts, onLoaded: () => void) {
    this.#window = new ValueWindow(store, "scan");
    this.#onLoaded = onLoaded;
    this.store = store;
    this.#parts = parts;
    store.observe(this);
  }

  get namespaces(): readonly Namespace[] {
    return this.#namespaces;
  }

  get stored(): ReadonlyMap<string, StoredDefinition> {
    return this.#stored;
  }

  find(key: Uint8Array): Namespace | undefined {
    return this.#table.find(key, 0, key.length);
  }

  /** A namespace that overlaps `prefix`. */
  overlapping(prefix: Uint8Array): Namespace | undefined {
    return overlappingAt(this.#namespaces, positionOf(this.#namespaces, prefix), prefix);
  }

  /** A read-only tenant that the range reaches into. */
  readOnlyIn(key: Uint8Array, rangeEnd: Uint8Array): Tenant | undefined {
    for (const namespace of this.#withReadOnly) {
      const tenant = namespace.readOnlyIn(key, rangeEnd);
      if (tenant !== undefined) return tenant;
    }
    return undefined;
  }

  /** Resolves when the definitions that are being read from the disk are in effect. */
  get loading(): Promise<unknown> | undefined {
    return this.#window.wait;
  }

  /** Stops observing the store, after another store has replaced it. */
  close(): void {
    this.store.observe(undefined);
    this.#window.close();
    this.#uncounted = [];
  }

  // --- definitions

  /** Reads the definitions again. Of two that overlap, the older one is in effect, so all members agree. */
  reload(): void {
    const before = this.#stored;
    this.isStale = false;
    this.#readStored();
    const namespaces: Namespace[] = [];
    for (const [id, stored] of [...this.#stored].sort(([, a], [, b]) => a.createRevision - b.createRevision)) {
      this.#activate(stored, before.get(id)?.namespace, namespaces);
    }
    for (const [id, { name, namespace }] of before) {
      if (namespace === undefined || this.#stored.has(id)) continue;
      this.#parts.log.warn("namespace definition was deleted; its limits no longer apply", { name: quoted(name) });
    }
    for (let at = 1; at < namespaces.length; at++) {
      const first = namespaces[at - 1].prefix;
      const second = namespaces[at].prefix;
      assert(compareBytes(first, second) < 0 && !overlap(first, second), "namespaces are ordered and do not overlap");
    }
    this.#namespaces = namespaces;
    this.#table = new PrefixTable(namespaces);
    this.#withReadOnly = namespaces.filter(({ hasReadOnly }) => hasReadOnly);
    this.#uncounted = namespaces.filter(({ isCounting }) => isCounting);
    // Run the first step of counting usage at once. Most new namespaces are small, so their usage is then known before
    // their creator gets the response.
    if (this.#countStep() === "done" || this.#hasJob) return;
    this.#hasJob = true;
    this.#parts.runJob({
      step: () => {
        const state = this.#countStep();
        this.#hasJob = state === "running";
        return state;
      },
    });
  }

  #readStored(): void {
    const rows = this.store.liveRows(DEFINITIONS_PREFIX, DEFINITIONS_END, NAMESPACES_MAX + 1, Infinity);
    if (rows.length > NAMESPACES_MAX) {
      rows.pop();
      this.#parts.log.warn("too many namespace definitions; the last names are ignored", { limit: NAMESPACES_MAX });
    }
    const known = this.#storedByRow;
    this.#stored = new Map();
    this.#storedByRow = new Map();
    const window = this.#window;
    const onDisk = rows.filter((row) => !known.has(row) && this.#needsDisk(row));
    const isNew = (row: number) => !this.#requested.has(row);
    if (window.wait === undefined && onDisk.some(isNew)) this.#load(onDisk);
    for (const row of rows) {
      const stored = known.get(row) ?? this.#read(row);
      if (stored === undefined) continue;
      this.#storedByRow.set(row, stored);
      this.#stored.set(latin1(stored.name), stored);
    }
    if (window.wait !== undefined) return;
    window.close();
    this.#requested.clear();
  }

  #load(rows: number[]): void {
    this.#requested = new Set(rows);
    this.#window.load(rows);
    void this.#window.wait?.then(() => {
      this.isStale = true;
      this.#onLoaded();
    });
  }

  #needsDisk(row: number): boolean {
    if (this.store.isInMemory(row)) return false;
    this.store.readHead(row, this.#record);
    return sizeProblemOf(this.#record.valueSize) === undefined;
  }

  /** Parses the definition in a row. Returns undefined while its value is being loaded from the disk. */
  #read(row: number): StoredDefinition | undefined {
    const record = this.#record;
    const needsDisk = this.#needsDisk(row);
    if (needsDisk && this.#window.wait !== undefined) return undefined;
    this.store.readHead(row, record);
    const name = record.key().subarray(DEFINITIONS_PREFIX.length);
    const { createRevision, modRevision } = record;
    const problem = needsDisk && this.#window.error !== undefined
      ? "the value cannot be read from the disk"
      : sizeProblemOf(record.valueSize);
    if (problem === undefined) this.store.readRecord(row, record);
    const definition = problem ?? decodeDefinition(name, record.value());
    return { name, createRevision, modRevision, definition, namespace: undefined, ignoredFor: undefined };
  }

  /** Inserts the namespace of `stored` into `namespaces`, unless it has to be ignored. */
  #activate(stored: StoredDefinition, previous: Namespace | undefined, namespaces: Namespace[]): void {
    const { definition } = stored;
    if (typeof definition === "string") return this.#ignore(stored, definition);
    const position = positionOf(namespaces, definition.prefix);
    const other = overlappingAt(namespaces, position, definition.prefix);
    if (other !== undefined) {
      return this.#ignore(stored, `the prefix overlaps namespace ${quoted(other.definition.name)}`);
    }
    stored.namespace = this.#namespaceFor(definition, previous);
    stored.ignoredFor = undefined;
    namespaces.splice(position, 0, stored.namespace);
  }

  #ignore(stored: StoredDefinition, reason: string): void {
    if (stored.ignoredFor !== reason) {
      this.#parts.log.warn("namespace definition is ignored", { name: quoted(stored.name), reason });
    }
    stored.namespace = undefined;
    stored.ignoredFor = reason;
  }

  /** Reuses the previous Namespace, and so its counted usage, if only the limits have changed. */
  #namespaceFor(definition: NamespaceDefinition, previous: Namespace | undefined): Namespace {
    if (previous?.definition === definition) return previous;
    if (previous?.definition.isEach === definition.isEach && equalBytes(previous.prefix, definition.prefix)) {
      if (previous.redefine(definition)) return previous;
    }
    const seed = new DataView(this.#parts.entropy.fill(new Uint8Array(4)).buffer).getInt32(0);
    return new Namespace(definition, this.store.walkRows(definition.prefix), seed);
  }

  // --- usage; as in the cluster's quota, tombstones do not count

  #countStep(): JobState {
    const { store } = this;
    const record = this.#record;
    for (let left = JOB_STEP_BUDGET; left > 0 && this.#uncounted.length > 0;) {
      const namespace = this.#uncounted.at(-1)!;
      left = namespace.stepWalk(left, (row) => {
        if (store.isTombstone(row)) return;
        const stored = store.chargedSizeOf(row);
        store.readHead(row, record);
        const { bytes, keyStart, keyEnd } = record;
        if (store.isLive(row)) namespace.count(bytes, keyStart, keyEnd, sizeOf(record), 1, 0, stored);
        else namespace.count(bytes, keyStart, keyEnd, 0, 0, sizeOf(record), stored);
      });
      if (!namespace.isCounting) this.#uncounted.pop();
    }
    return this.#uncounted.length > 0 ? "running" : "done";
  }

  onPut(key: Uint8Array, row: number, size: number, replacedRow: number, replacedSize: number): void {
    const end = key.length;
    const namespace = this.#written(key, 0, end, row);
    if (namespace === undefined) return;
    const stored = this.store.chargedSizeOf(row);
    if (replacedRow === NO_ROW || !namespace.hasCounted(key, 0, end, replacedRow)) {
      namespace.count(key, 0, end, end + size, 1, 0, stored);
    } else namespace.count(key, 0, end, size - replacedSize, 0, end + replacedSize, stored);
  }

  onDeleted(bytes: Uint8Array, start: number, end: number, row: number, deletedRow: number): void {
    const namespace = this.#written(bytes, start, end, row);
    if (!namespace?.hasCounted(bytes, start, end, deletedRow)) return;
    this.store.readHead(deletedRow, this.#record);
    const size = sizeOf(this.#record);
    namespace.count(bytes, start, end, -size, -1, size, 0);
  }

  onCompacting(row: number): void {
    if (this.#namespaces.length === 0 || this.store.isTombstone(row)) return;
    const record = this.#record;
    this.store.readHead(row, record);
    const { bytes, keyStart, keyEnd } = record;
    const namespace = this.#table.find(bytes, keyStart, keyEnd);
    if (!namespace?.hasCounted(bytes, keyStart, keyEnd, row)) return;
    namespace.count(bytes, keyStart, keyEnd, 0, 0, -sizeOf(record), -this.store.chargedSizeOf(row));
  }

  /**
   * Returns the namespace that must count a new row now; undefined if the key is in no namespace, or if the namespace's
   * initial scan of existing rows has yet to reach the row.
   */
  #written(bytes: Uint8Array, start: number, end: number, row: number): Namespace | undefined {
    const namespace = this.#table.find(bytes, start, end);
    if (namespace !== undefined) return namespace.hasCounted(bytes, start, end, row) ? namespace : undefined;
    if (hasPrefix(bytes, start, end, DEFINITIONS_PREFIX)) this.isStale = true;
    return undefined;
  }
}

/** Returns the bytes that a record counts against a tenant's limit: its key and its value. */
export function sizeOf(record: RecordView): number {
  return record.keyEnd - record.keyStart + record.valueSize;
}

/** Returns the index at which `prefix` would be inserted among ordered namespaces. */
function positionOf(namespaces: readonly Namespace[], prefix: Uint8Array): number {
  return partitionPoint(namespaces, (namespace) => compareBytes(namespace.prefix, prefix) < 0);
}

/** The namespaces do not overlap each other, so only the two neighbors can overlap `prefix`. */
function overlappingAt(namespaces: readonly Namespace[], position: number, prefix: Uint8Array): Namespace | undefined {
  return namespaces.slice(Math.max(0, position - 1), position + 1).find((other) => overlap(other.prefix, prefix));
}

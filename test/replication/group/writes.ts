/** The state machine, and the three guarantees of repeated writes (docs/internals/raft-extensions.md). */

import { type Entry, EntryType } from "../../../src/cluster/raft/mod.ts";
import type { StagedProposal } from "../../../src/replication/mod.ts";
import { expectThat } from "./checker.ts";

/**
 * A CHANGE raises the state's version, and a CHECKED write is refused if it has an older one, as with a change of users
 * and a put. Writes keep their order among those of their own kind.
 */
export const Kind = { PLAIN: 0, CHECKED: 1, CHANGE: 2, BARRIER: 3 } as const;

/** The data of an entry. `number` identifies the write in the whole group, and `id` its entry within the sender. */
export interface Content {
  readonly kind: number;
  readonly number: number;
  readonly member: number;
  readonly id: number;
  readonly version: number;
}

export interface Write extends StagedProposal {
  readonly kind: number;
  readonly number: number;
  readonly sinceMs: number;
  version: number;
}

export function encode({ kind, number, member, id, version }: Content, paddingSize = 0): Uint8Array {
  const data = new Uint8Array(20 + paddingSize).fill(1);
  new Uint32Array(data.buffer, 0, 5).set([kind, number, member, id, version]);
  return data;
}

export function contentOf({ type, data }: Entry): Content | undefined {
  if (type !== EntryType.NORMAL || data.length === 0) return undefined;
  const view = new DataView(data.buffer, data.byteOffset);
  const at = (i: number) => view.getUint32(4 * i, true);
  return { kind: at(0), number: at(1), member: at(2), id: at(3), version: at(4) };
}

/** Executes the committed log once, for all members. */
export class Writes {
  #count = 0;
  #version = 0;
  /** The version after each entry. */
  readonly #versions: number[] = [];
  readonly #effective = new Set<number>();
  readonly #reportedAsNotApplied = new Set<number>();
  /** The writes for which docs/consistency.md promises no order. */
  readonly #unordered = new Set<number>();

  nextNumber(): number {
    return ++this.#count;
  }

  versionAt(index: number): number {
    return this.#versions[index] ?? 0;
  }

  isRefused({ kind, version }: Content, index: number): boolean {
    return kind === Kind.CHECKED && version < this.versionAt(index - 1);
  }

  onCommitted(entry: Entry): void {
    const content = contentOf(entry);
    if (content?.kind === Kind.CHANGE) this.#version++;
    this.#versions[entry.index] = this.#version;
    if (content === undefined || content.kind === Kind.BARRIER || this.isRefused(content, entry.index)) return;
    const { number } = content;
    expectThat(!this.#effective.has(number), () => `write ${number} is applied twice`);
    expectThat(!this.#reportedAsNotApplied.has(number), () => `write ${number} was reported as not applied, and is`);
    this.#effective.add(number);
  }

  onReportedAsNotApplied(number: number): void {
    expectThat(!this.#effective.has(number), () => `write ${number} was applied, and is reported as not applied`);
    this.#reportedAsNotApplied.add(number);
  }

  allowOvertaking(number: number): void {
    this.#unordered.add(number);
  }

  /** `newest` is the last write of its kind that the same process had accepted, of those acknowledged so far. */
  onAcknowledged(number: number, newest: number): void {
    expectThat(number > newest || this.#unordered.has(number), () => `write ${number} is applied after ${newest}`);
  }
}

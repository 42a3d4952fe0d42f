/**
 * The positions of Observe, which are also the event IDs of `/kv?watch` (frozen: clients keep them): `CLUSTER-MARKS-REVISION`.
 *
 * A cluster that is wiped or restored repeats its ID and its revisions, but not the marks of its initial members
 * (cluster/membership/incarnation.ts). Each mark is four digits of a member's ID and eight of its own. Members may know different
 * ones, or none, so only two marks of one member prove two clusters. An older copy of a data directory has the same marks, so it
 * accepts the positions of the newer one.
 */
import { utf8 } from "../../base/bytes.ts";
import { parseNatural } from "../../base/text/scalars.ts";
import { WireWriter } from "../../base/varint.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { ObserveResponseField } from "../../gen/fields/keelson.v1.ts";

type Marks = Readonly<Record<string, string>>;

const known = new WeakMap<Marks, Positions>();

export class Positions {
  readonly #clusterId: string;
  readonly #marks: readonly string[];
  /** The observers of one event follow each other, and so do their heartbeats. */
  #last: { readonly flag: number; readonly revision: number; readonly fields: Uint8Array } | undefined = undefined;

  /** All streams of a member share one object, until it learns another mark. */
  static of({ clusterId, marks }: { readonly clusterId: bigint; readonly marks: Marks }): Positions {
    const positions = known.get(marks) ?? new Positions(idText(clusterId), marks);
    known.set(marks, positions);
    return positions;
  }

  private constructor(clusterId: string, marks: Marks) {
    this.#clusterId = clusterId;
    this.#marks = Object.entries(marks).map(([member, mark]) => member.padStart(4, "0").slice(-4) + mark.slice(0, 8));
  }

  /** Undefined for a position that is malformed, or known to be of another cluster. */
  revisionOf(position: string): number | undefined {
    const [, cluster, marks, revision] = /^(\w{1,16})-([\w.]{0,4096})-([1-9]\d*)$/.exec(position) ?? [];
    const contradicts = (mark: string): boolean =>
      !this.#marks.includes(mark) && this.#marks.some((own) => own.slice(0, 4) === mark.slice(0, 4));
    return cluster === this.#clusterId && !marks.split(".").some(contradicts) ? parseNatural(revision) : undefined;
  }

  /** The fields of an ObserveResponse that completes `revision`. */
  synced(revision: number): Uint8Array {
    return this.#fields(ObserveResponseField.synced, revision);
  }

  /** An ObserveResponse that says that nothing has changed up to `revision`. */
  progress(revision: number): Uint8Array {
    return this.#fields(ObserveResponseField.progress, revision);
  }

  /** An ObserveResponse that only repeats the client's position. `revision` is 0 if it has none. */
  heartbeat(revision: number): Uint8Array {
    const writer = new WireWriter(128);
    writer.boolField(ObserveResponseField.progress, true);
    if (revision > 0) this.#writePosition(writer, revision);
    return writer.view();
  }

  /** The revision comes first, where the hash of a shared encoding finds it. */
  #fields(flag: number, revision: number): Uint8Array {
    if (this.#last?.flag === flag && this.#last.revision === revision) return this.#last.fields;
    const writer = new WireWriter(128);
    writer.integerField(ObserveResponseField.revision, revision);
    writer.boolField(flag, true);
    this.#writePosition(writer, revision);
    this.#last = { flag, revision, fields: writer.view() };
    return this.#last.fields;
  }

  #writePosition(writer: WireWriter, revision: number): void {
    writer.bytesField(ObserveResponseField.position, utf8(`${this.#clusterId}-${this.#marks.join(".")}-${revision}`));
  }
}

/** The position of another revision in the same cluster. */
export function positionAt(position: string, revision: bigint): string {
  return position.slice(0, position.lastIndexOf("-") + 1) + revision;
}

/**
 * A position is the token with which a client resumes an Observe call. Positions are also the event IDs of `/kv?watch`
 * (frozen: clients keep them): `CLUSTER-MARKS-REVISION`.
 *
 * MARKS tells apart clusters with the same ID (base/history/marks.ts). A position resumes only if it shares a mark with this
 * member, or if neither has any. An older copy of a data directory has the same marks, so it accepts the positions of
 * the newer copy.
 */
import { utf8 } from "../../base/bytes.ts";
import { compareMarks, marksText } from "../../base/history/marks.ts";
import { parseNatural } from "../../base/text/scalars.ts";
import { WireWriter } from "../../base/varint.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { ObserveResponseField } from "../../gen/fields/keelson.v1.ts";

type Marks = Readonly<Record<string, string>>;

const known = new WeakMap<Marks, Positions>();

export class Positions {
  readonly #clusterId: string;
  readonly #marks: string;
  /** The last encoding is cached, because all observers of an event or a heartbeat request the same one in a row. */
  #last: { readonly flag: number; readonly revision: number; readonly fields: Uint8Array } | undefined = undefined;

  /** Returns the instance that all streams of a member share. It is replaced when the member learns another mark. */
  static of({ clusterId, marks }: { readonly clusterId: bigint; readonly marks: Marks }): Positions {
    const positions = known.get(marks) ?? new Positions(idText(clusterId), marks);
    known.set(marks, positions);
    return positions;
  }

  private constructor(clusterId: string, marks: Marks) {
    this.#clusterId = clusterId;
    this.#marks = marksText(marks);
  }

  /**
   * Returns the revision of a position, or undefined if the position is malformed or may be from another cluster.
   */
  revisionOf(position: string): number | undefined {
    const [, cluster, marks, revision] = /^(\w{1,16})-([\w.]{0,4096})-([1-9]\d*)$/.exec(position) ?? [];
    const isOwn = cluster === this.#clusterId && compareMarks(this.#marks, marks) === "same";
    return isOwn ? parseNatural(revision) : undefined;
  }

  /** Encodes the ObserveResponse fields that tell the client that it has every change up to `revision`. */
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

  /**
   * Encodes the revision, the boolean field with the number `flag`, and the position. The revision comes first, so that
   * it is among the bytes hashed by the cache that shares encoded responses between clients.
   */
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
    writer.bytesField(ObserveResponseField.position, utf8(`${this.#clusterId}-${this.#marks}-${revision}`));
  }
}

/** Returns `position`, the token from which an Observe call resumes, with its revision replaced by `revision`. */
export function positionAt(position: string, revision: bigint): string {
  return position.slice(0, position.lastIndexOf("-") + 1) + revision;
}

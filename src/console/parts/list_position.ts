/** Where the user is in a list whose rows come and go. Rows are recognized by their names, since indexes shift. */

/** A row as it was last seen. The name is "" if the list had no such row. */
export interface Place {
  readonly index: number;
  readonly name: string;
}

export interface NamedRows {
  readonly length: number;
  nameAt(index: number): string;
}

/** The view follows the least moved of this many top rows, so one that is deleted or sorted away cannot drag it. */
const ANCHOR_COUNT = 3;

export function placeOf(rows: NamedRows, index: number): Place {
  return { index, name: index >= 0 && index < rows.length ? rows.nameAt(index) : "" };
}

/** Returns the current index of a row, or -1 if it is gone. */
export function indexOf(rows: NamedRows, { index, name }: Place): number {
  if (name === "") return -1;
  if (index < rows.length && rows.nameAt(index) === name) return index;
  for (let other = 0; other < rows.length; other++) if (rows.nameAt(other) === name) return other;
  return -1;
}

export class ListPosition {
  /** The scroll offset, in rows. */
  #top = 0;
  #anchors: readonly Place[] = [];
  #chosen: Place = { index: -1, name: "" };
  /** The row with the keyboard cursor. */
  cursor: Place = { index: 0, name: "" };

  scrollTo(top: number, rows: NamedRows): void {
    this.#top = top;
    // A list at its start has no anchors, so that it shows the rows that are added there.
    const length = top === 0 ? 0 : ANCHOR_COUNT;
    this.#anchors = Array.from({ length }, (_, offset) => placeOf(rows, Math.floor(top) + offset));
  }

  /** Returns the scroll offset at which the same rows are in view as before. */
  topIn(rows: NamedRows): number {
    const [shift] = this.#anchors.flatMap((anchor) => {
      const index = indexOf(rows, anchor);
      return index < 0 ? [] : [index - anchor.index];
    }).sort((a, b) => Math.abs(a) - Math.abs(b));
    // A list that is too short may still be loading, so the position waits for its rows.
    if (shift !== undefined || this.#top < rows.length) this.scrollTo(Math.max(0, this.#top + (shift ?? 0)), rows);
    return this.#top;
  }

  /**
   * Notes the selected row, and returns whether the user has selected another one. That is not so if the row has only
   * moved, or if a new row has taken its index, as when the newest change is selected.
   */
  choose(index: number, rows: NamedRows): boolean {
    if (rows.length === 0) return false;
    const before = this.#chosen;
    this.#chosen = placeOf(rows, index);
    return index >= 0 && index !== before.index && this.#chosen.name !== before.name;
  }
}

/** Aligns text in a terminal, where a CJK character or an emoji takes two columns, and a combining mark none. */

import stringWidth from "fast-string-width";

/** Returns the number of terminal columns that the widest of `cells` takes. */
export function columnWidth(cells: readonly string[]): number {
  return cells.reduce((width, cell) => Math.max(width, stringWidth(cell)), 0);
}

export function alignLeft(cell: string, width: number): string {
  return cell + " ".repeat(spareColumns(cell, width));
}

export function alignRight(cell: string, width: number): string {
  return " ".repeat(spareColumns(cell, width)) + cell;
}

/** If the padding is uneven, the extra space goes to the right. */
export function alignCenter(cell: string, width: number): string {
  return alignLeft(" ".repeat(Math.floor(spareColumns(cell, width) / 2)) + cell, width);
}

function spareColumns(cell: string, width: number): number {
  return Math.max(0, width - stringWidth(cell));
}

import { alignCenter, alignRight, columnWidth } from "./cells.ts";

/** Draws a table as etcd's tools do: cells are right-aligned, and the header is centred and in capitals. */
export function tableText(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const titles = header.map((title) => title.toUpperCase());
  const widths = titles.map((title, column) => columnWidth([title, ...rows.map((row) => row[column])]));
  const rule = (left: string, middle: string, right: string) =>
    left + widths.map((width) => "─".repeat(width + 2)).join(middle) + right;
  const line = (cells: readonly string[]) => `│ ${cells.join(" │ ")} │`;
  return [
    rule("┌", "┬", "┐"),
    line(titles.map((title, column) => alignCenter(title, widths[column]))),
    rule("├", "┼", "┤"),
    ...rows.map((row) => line(row.map((cell, column) => alignRight(cell, widths[column])))),
    rule("└", "┴", "┘"),
  ].map((text) => `${text}\n`).join("");
}

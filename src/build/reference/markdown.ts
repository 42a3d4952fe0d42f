/** Escapes plain text for a Markdown table cell. */
export function cell(text: string): string {
  return text.replaceAll("|", "\\|").replaceAll("<", "\\<").replaceAll("\n", " ");
}

export function code(text: string): string {
  return text === "" ? "" : `\`${text.replaceAll("|", "\\|")}\``;
}

/** A table whose first columns are aligned, so that its source can be read, too. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const last = head.length - 1;
  const widths = head.map((title, column) => Math.max(title.length, ...rows.map((row) => row[column].length)));
  const line = (row: readonly string[]) =>
    `| ${row.map((text, column) => column === last ? text : text.padEnd(widths[column])).join(" | ")} |\n`;
  const rule = widths.map((width, column) => "-".repeat(column === last ? head[last].length : width));
  return line(head) + line(rule) + rows.map(line).join("");
}

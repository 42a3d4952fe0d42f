/** The table: medians of etcd and of the subject side by side, their ratio, the bar, and whether it is reached. */
import type { ServerKind } from "../interop/process.ts";
import { type Figures, median } from "./measure.ts";
import type { Bar, FigureDefinition, Scale } from "./definitions.ts";
import { ROWS } from "./rows.ts";

/** The measurements of each round, by server and row. */
export type Measured = Record<ServerKind, Record<string, Figures[]>>;

const COLUMNS = [52, 30, 12, 12, 9, 10] as const;

/** Returns the bars that were missed. */
export function printTable(
  measured: Measured,
  scale: Scale,
  wanted: (row: string) => boolean,
  reference: string,
): Bar[] {
  console.log(line(["work", "figure", reference, "keelson", "ratio", "to reach", ""]));
  let reached = 0;
  const missed: Bar[] = [];
  for (const row of ROWS) {
    if (!wanted(row.name)) continue;
    let title = row.title;
    for (const [name, definition] of Object.entries(row.figures)) {
      const etcd = summary(measured.etcd[row.name], name, definition);
      const subject = summary(measured.subject[row.name], name, definition);
      const verdict = judge(definition.bar, etcd, subject);
      if (verdict === "reached") reached++;
      if (verdict === "FALLS SHORT") missed.push(definition.bar!);
      const ratio = etcd !== undefined && etcd !== 0 && subject !== undefined ? `${showRatio(subject / etcd)} x` : "";
      console.log(line([
        title,
        `${definition.title}${definition.unit && `, ${definition.unit}`}`,
        show(definition, etcd),
        show(definition, subject),
        ratio,
        showBar(definition.bar),
        verdict,
      ]));
      title = "";
    }
  }
  console.log(`${reached} reached, ${missed.length} fall short (medians of up to ${scale.rounds} rounds)`);
  return missed;
}

function line(cells: string[]): string {
  return cells.map((cell, at) => at < 2 ? cell.padEnd(COLUMNS[at]!) : cell.padStart(COLUMNS[at] ?? 0)).slice(0, 6).join(
    " ",
  ) +
    `  ${cells[6]!}`;
}

function summary(
  rounds: Figures[] | undefined,
  name: string,
  definition: FigureDefinition,
): number | undefined {
  const values = (rounds ?? []).map((figures) => figures[name]).filter((value) => value !== undefined);
  if (values.length === 0) return undefined;
  return definition.isWorst ? Math.max(...values) : median(values);
}

function show(definition: FigureDefinition, value: number | undefined): string {
  return value === undefined ? "-" : value.toLocaleString("en", {
    minimumFractionDigits: definition.digits,
    maximumFractionDigits: definition.digits,
  });
}

function showRatio(ratio: number): string {
  return ratio.toFixed(ratio < 0.1 ? 3 : 2);
}

function showBar(bar: Bar | undefined): string {
  if (bar === undefined) return "";
  const unit = bar.kind === "ratio" ? " x" : "";
  const [sign, value] = bar.least !== undefined ? [">=", bar.least] : ["<=", bar.most!];
  return `${sign} ${Number(value.toFixed(2))}${unit}`;
}

function judge(bar: Bar | undefined, etcd: number | undefined, subject: number | undefined): string {
  if (bar === undefined) return "";
  if (subject === undefined || bar.kind === "ratio" && etcd === undefined) return "not measured";
  const value = bar.kind === "ratio" ? subject / etcd! : subject;
  const holds = (bar.least === undefined || value >= bar.least) && (bar.most === undefined || value <= bar.most);
  return holds ? "reached" : "FALLS SHORT";
}

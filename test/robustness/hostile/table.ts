/** The measurements as a table. */
import { RPC_BUFFERED_BYTES_MAX } from "../../../src/transport/admission/pools.ts";

/** A row that misses a target is marked. The process should grow by its budget for clients, and this much beside it. */
const GROWTH_TARGET = RPC_BUFFERED_BYTES_MAX + (64 << 20);
/** The target for another client's p99 latency, as a multiple of its value without the hostile client. */
const SLOWDOWN_TARGET = 5;
/** One try on a shared machine is noisy, so a row fails only if it is far off, as it is when a limit does not work. */
const GROWTH_MAX = 2 * GROWTH_TARGET;
const SLOWDOWN_MAX = 20 * SLOWDOWN_TARGET;

export interface Row {
  /** "gRPC over TLS" */
  readonly protocol: string;
  readonly client: string;
  readonly request: string;
  readonly growthSize: number;
  /** The 99th percentile of a well-behaved client's calls during the attack. */
  readonly p99Ms: number;
}

export function nameOf({ protocol, client, request }: Pick<Row, "protocol" | "client" | "request">): string {
  return `${protocol}, ${client}, ${request}`;
}

/** Returns the measurements of a row that are far from their targets. */
export function faultsOf(row: Row, quietMs: number): string[] {
  const faults: string[] = [];
  if (row.growthSize > GROWTH_MAX) faults.push(`grew by ${megabytes(row.growthSize)}, limit ${megabytes(GROWTH_MAX)}`);
  if (row.p99Ms > SLOWDOWN_MAX * quietMs) {
    faults.push(`p99 of ${row.p99Ms.toFixed(1)} ms, over ${SLOWDOWN_MAX} times the quiet ${quietMs.toFixed(1)} ms`);
  }
  return faults.map((fault) => `${nameOf(row)}: ${fault}`);
}

export function summaryOf(rows: readonly Row[], quietMs: number): string {
  const onTarget = rows.filter(({ p99Ms }) => p99Ms <= SLOWDOWN_TARGET * quietMs);
  const withinMemory = rows.filter(({ growthSize }) => growthSize <= GROWTH_TARGET);
  return `Quiet p99: ${quietMs.toFixed(1)} ms. Of ${rows.length} rows, ${onTarget.length} meet the latency target ` +
    `and ${withinMemory.length} the memory target. Misses are bold.`;
}

/** The summary and the table in Markdown, aligned as the formatter would. */
export function tableOf(rows: readonly Row[], quietMs: number): string {
  const marked = (text: string, isMiss: boolean) => isMiss ? `**${text}**` : text;
  const cells = [
    ["protocol", "client", "request", "memory growth", "p99 of another client"],
    ...rows.map(({ protocol, client, request, growthSize, p99Ms }) => [
      ...[protocol, client, request, marked(megabytes(growthSize), growthSize > GROWTH_TARGET)],
      marked(`${p99Ms.toFixed(1)} ms (${(p99Ms / quietMs).toFixed(1)} x)`, p99Ms > SLOWDOWN_TARGET * quietMs),
    ]),
  ];
  const widths = cells[0]!.map((_, column) => Math.max(...cells.map((line) => line[column]!.length)));
  cells.splice(1, 0, widths.map((width) => "-".repeat(width)));
  const lines = cells.map((line) => `| ${line.map((cell, column) => cell.padEnd(widths[column]!)).join(" | ")} |`);
  return `${summaryOf(rows, quietMs)}\n\n${lines.join("\n")}\n`;
}

export function megabytes(size: number): string {
  return `${Math.round(size / 2 ** 20)} MB`;
}

/** Prometheus' text format, version 0.0.4, with numbers as etcd's library writes them. */

import type { Histogram } from "../../base/histogram.ts";

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** A histogram that is one of several under a name. */
export interface HistogramSample {
  readonly labels: Labels;
  readonly histogram: Histogram;
}

type Value = number | Histogram | readonly Sample[] | readonly HistogramSample[];

export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "gauge" | "counter" | "histogram";
  readonly value: Value;
}

export function gauge(name: string, help: string, value: number | readonly Sample[]): Metric {
  return { name, help, type: "gauge", value };
}

export function counter(name: string, help: string, value: number | readonly Sample[]): Metric {
  return { name, help, type: "counter", value };
}

export function histogram(name: string, help: string, value: Histogram | readonly HistogramSample[]): Metric {
  return { name, help, type: "histogram", value };
}

/** The length of one piece of output: about a hundred lines, which take a tenth of a millisecond to write. */
const PIECE_LENGTH = 8192;

/**
 * Writes the metrics in pieces, so that other work can run in between. A histogram is never split, since its counts
 * could change between pieces. A metric without samples is left out, as Prometheus' own library leaves it out.
 */
export function* metricsPieces(metrics: readonly Metric[]): Generator<string, void> {
  let text = "";
  for (const { name, help, type, value } of metrics) {
    if (Array.isArray(value) && value.length === 0) continue;
    text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    for (const sample of samplesOf(value)) {
      const labels = labelsText(sample.labels);
      text += "histogram" in sample ? histogramText(name, labels, sample.histogram) : line(name, labels, sample.value);
      if (text.length < PIECE_LENGTH) continue;
      yield text;
      text = "";
    }
  }
  if (text !== "") yield text;
}

export function metricsText(metrics: readonly Metric[]): string {
  return [...metricsPieces(metrics)].join("");
}

function samplesOf(value: Value): readonly (Sample | HistogramSample)[] {
  if (typeof value === "number") return [{ labels: {}, value }];
  return "bounds" in value ? [{ labels: {}, histogram: value }] : value;
}

function histogramText(name: string, labels: string, { bounds, counts, count, sum }: Histogram): string {
  const bucket = `${name}_bucket{${labels === "" ? "" : `${labels},`}le="`;
  let text = "";
  let below = 0;
  for (let i = 0; i < bounds.length; i++) {
    below += counts[i];
    text += `${bucket}${numberText(bounds[i])}"} ${numberText(below)}\n`;
  }
  return `${text}${bucket}+Inf"} ${numberText(count)}\n` + line(`${name}_sum`, labels, sum) +
    line(`${name}_count`, labels, count);
}

function line(name: string, labels: string, value: number): string {
  return `${name}${labels === "" ? "" : `{${labels}}`} ${numberText(value)}\n`;
}

function labelsText(labels: Labels): string {
  let text = "";
  for (const name in labels) text += `${text === "" ? "" : ","}${name}="${escaped(labels[name])}"`;
  return text;
}

function escaped(text: string): string {
  return /[\\"\n]/.test(text) ? text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n") : text;
}

/**
 * Formats a number as Go does, with an exponent from a million on and below a ten-thousandth. The exact text matters
 * because bucket bounds are labels, and a different text would be a different series.
 */
function numberText(value: number): string {
  const size = Math.abs(value);
  if (value === 0 || (size >= 1e-4 && size < 1e6)) return String(value);
  if (size === Infinity) return value > 0 ? "+Inf" : "-Inf";
  // Go writes at least two exponent digits: "1.5e+06" instead of "1.5e+6".
  return value.toExponential().replace(/e([+-])(\d)$/, "e$10$2");
}

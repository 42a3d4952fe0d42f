/** Draws charts with uPlot. This module is loaded when the first chart is shown. */

import uPlot from "uplot";
import { minute } from "../format.ts";

export interface ChartLine {
  readonly label: string;
  /** NaN marks a missing sample. */
  readonly values: readonly number[];
}

export interface ChartOptions {
  readonly startMs: number;
  readonly stepMs: number;
  readonly lines: readonly ChartLine[];
  readonly format: (value: number) => string;
  /** Called with the index of the sample under the cursor, or with undefined when the cursor leaves the charts. */
  readonly onCursor: (index: number | undefined) => void;
}

/** The uPlot group that synchronizes the cursor across all charts of the page. */
const SYNC = uPlot.sync("keelson");
const HEIGHT_PX = 140;

function colour(element: HTMLElement, name: string): string {
  // A canvas does not support `light-dark()`, so the colour is resolved through an element's computed style.
  element.style.color = `var(${name})`;
  const found = getComputedStyle(element).color;
  element.style.color = "";
  return found;
}

/** The colour and dash pattern of each line. The patterns tell the lines apart without relying on colour. */
const STROKES: readonly (readonly [colour: string, dash: number[]])[] = [["--accent", []], ["--warn", [6, 3]], [
  "--good",
  [2, 3],
]];

/** Blanks an axis label that repeats the previous one, as happens when close values round to the same text. */
function once(texts: readonly string[]): string[] {
  return texts.map((text, index) => text === texts[index - 1] ? "" : text);
}

/** Returns the indexes of samples without a neighbour. No line reaches them, so they are drawn as dots. */
function lonelyOf(values: readonly number[]): number[] {
  const isMissing = (index: number) => Number.isNaN(values[index] ?? NaN);
  return [...values.keys()].filter((index) => !isMissing(index) && isMissing(index - 1) && isMissing(index + 1));
}

export function drawChart(element: HTMLElement, options: ChartOptions): () => void {
  const { startMs, stepMs, lines, format, onCursor } = options;
  const times = lines[0].values.map((_, index) => (startMs + index * stepMs) / 1000);
  const quiet = colour(element, "--quiet");
  const line = colour(element, "--line");
  const axis = {
    stroke: quiet,
    font: `11px ${getComputedStyle(element).fontFamily}`,
    grid: { stroke: line, width: 1 },
    ticks: { show: false },
  };
  const chart = new uPlot(
    {
      width: element.clientWidth,
      height: HEIGHT_PX,
      legend: { show: false },
      cursor: { sync: { key: SYNC.key }, points: { size: 6 }, drag: { x: false, y: false } },
      scales: { y: { range: (_, __, max) => [0, max > 0 ? max * 1.1 : 1] } },
      axes: [{
        ...axis,
        grid: { show: false },
        space: 80,
        size: 28,
        values: (_, splits) => once(splits.map((seconds) => minute(seconds * 1000))),
      }, {
        ...axis,
        size: 68,
        space: 36,
        values: (_, splits) => once(splits.map(format)),
      }],
      series: [
        {},
        ...lines.map(({ label, values }, index) => {
          const [name, dash] = STROKES[index % STROKES.length];
          const stroke = colour(element, name);
          const lonely = lonelyOf(values);
          const points = { show: lonely.length > 0, size: 4, width: 0, fill: stroke, filter: () => lonely };
          return { label, stroke, dash, width: 1.5, points, spanGaps: false };
        }),
      ],
      hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? undefined)] },
    },
    [times, ...lines.map(({ values }) => values.map((value) => Number.isNaN(value) ? null : value))],
    element,
  );
  const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT_PX }));
  observer.observe(element);
  return () => {
    observer.disconnect();
    chart.destroy();
  };
}

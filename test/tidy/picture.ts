/**
 * docs/architecture.svg, drawn from the import rules: `npx bun test/tidy/picture.ts`. Each part of src stands above all that it
 * imports, as low as it can.
 */

import { writeFileSync } from "node:fs";
import { RULES } from "./import_rules.ts";

export const PICTURE = "docs/architecture.svg";

const WIDTH = 760;
const MARGIN = 12;
const ROW_HEIGHT = 44;
const BOX_HEIGHT = 28;
const LETTER_WIDTH = 7.3;

/** What the colours mean. */
const KINDS = [
  { name: "has modules that use sockets, files, clocks or processes", fill: "#ffe3c2" },
  { name: "pure: can be simulated", fill: "#cfe5ff" },
];

export function drawArchitecture(): string {
  const rules = topFolders();
  const rows = layersOf(rules).reverse();
  const height = rows.length * ROW_HEIGHT + 2 * MARGIN + 30;
  const shapes = rows.flatMap((names, row) => {
    const widths = names.map((name) => name.length * LETTER_WIDTH + 16);
    const free = WIDTH - 2 * MARGIN - widths.reduce((sum, width) => sum + width);
    const gap = Math.min(24, free / Math.max(1, names.length - 1));
    let left = (WIDTH - widths.reduce((sum, width) => sum + width) - gap * (names.length - 1)) / 2;
    return names.map((name, i) => {
      const box = drawBox(
        left,
        MARGIN + row * ROW_HEIGHT,
        widths[i]!,
        name,
        KINDS[rules[name]!.isAtEdge ? 0 : 1]!.fill,
      );
      left += widths[i]! + gap;
      return box;
    });
  });
  let left = MARGIN;
  for (const { name, fill } of KINDS) {
    shapes.push(drawBox(left, height - 34, 14, "", fill, 14));
    shapes.push(`<text x="${left + 20}" y="${height - 22}">${name}</text>`);
    left += name.length * LETTER_WIDTH + 50;
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="monospace" font-size="12">`,
    "<title>The parts of src: each imports only what stands below it</title>",
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    ...shapes,
    "</svg>\n",
  ].join("\n");
}

/** The rules of each top folder's modules, merged. */
function topFolders(): typeof RULES {
  const merged: Record<string, { imports: string[]; isAtEdge: boolean }> = {};
  for (const [module, rule] of Object.entries(RULES)) {
    const [folder] = module.split("/");
    const entry = merged[folder] ??= { imports: [], isAtEdge: false };
    entry.imports.push(...rule.imports.map((other) => other.split("/")[0]).filter((other) => other !== folder));
    entry.isAtEdge ||= Boolean(rule.isAtEdge);
  }
  return merged;
}

/** The lowest first. */
function layersOf(rules: typeof RULES): string[][] {
  const levels = new Map<string, number>();
  const levelOf = (name: string): number => {
    const known = levels.get(name);
    if (known !== undefined) return known;
    const level = 1 + Math.max(-1, ...rules[name]!.imports.filter((other) => other in rules).map(levelOf));
    levels.set(name, level);
    return level;
  };
  const layers: string[][] = [];
  for (const name of Object.keys(rules)) (layers[levelOf(name)] ??= []).push(name);
  return layers;
}

function drawBox(x: number, y: number, width: number, name: string, fill: string, height = BOX_HEIGHT): string {
  const [left, size] = [x, width].map((number) => Math.round(number));
  return `<rect x="${left}" y="${y}" width="${size}" height="${height}" rx="4" fill="${fill}" stroke="#555"/>` +
    `<text x="${left! + size! / 2}" y="${y + 18}" text-anchor="middle">${name}</text>`;
}

if (import.meta.main) writeFileSync(PICTURE, drawArchitecture());

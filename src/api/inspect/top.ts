/** keelson.v1.Inspect/Top: sums the loads that the members measure, and chooses the rows that explain them. */

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type Load,
  LoadKind,
  LoadSchema,
  type TopRequest,
  type TopResponse,
  type TopResponseSchema,
} from "../../gen/keelson/v1/inspect_pb.ts";
import {
  addFigures,
  ALL_KEYS,
  busiestOf,
  type Figures,
  figuresOf,
  folderOf,
  LOAD_COLUMNS,
  loadOf,
  type Member,
  noFigures,
  type Subject,
  subjectOf,
} from "../../member/mod.ts";
import type { ResponseStream } from "../implementation.ts";
import { askAll } from "./all_members.ts";

const ROWS_DEFAULT = 10;
const ROWS_MAX = 100;
/** A key or prefix needs at least this share of a column for a row, apart from the rows below it. */
const ROW_SHARE_MIN = 0.04;
/** While there are too many rows, the share that one column requires grows by this factor. */
const ROW_SHARE_GROWTH = 1.25;
/** A smaller share is what rounding leaves of a subtraction. */
const ROUNDING_SHARE = 1e-9;

type Top = MessageInitShape<typeof TopResponseSchema>;

export async function* top(
  { limit, byAddress }: TopRequest,
  { member, call }: { readonly member: Member; readonly call: ResponseStream },
): AsyncGenerator<Top> {
  const rowCount = limit > 0n ? Math.min(Number(limit), ROWS_MAX) : ROWS_DEFAULT;
  call.sendHeaders();
  while (!call.isClosed) {
    const { members } = member;
    const { heard, unheardMembers } = await askAll(members, (id) => member.loadOf(id, byAddress));
    yield {
      ...topOf(heard.map(({ report }) => report), rowCount),
      memberCount: members.length,
      unheardMembers,
      isByAddress: byAddress,
    };
    // A member that is not in its own list measures nothing, so this loop would never wait.
    if (!members.some(({ id }) => id === member.id)) return;
  }
}

export function topOf(reports: readonly TopResponse[], rowCount: number): Top {
  const total = noFigures();
  for (const report of reports) addFigures(total, report.total ?? noFigures());
  return {
    total,
    clients: clientRows(sumOf(reports.flatMap(({ clients }) => clients)), total, rowCount),
    keys: keyRows(sumOf(reports.flatMap(({ keys }) => keys)), rowCount),
    isEstimate: reports.some(({ isEstimate }) => isEstimate),
  };
}

function sumOf(loads: readonly Load[]): Map<Subject, Figures> {
  const table = new Map<Subject, Figures>();
  for (const load of loads) {
    const subject = subjectOf(load);
    if (subject !== undefined) addFigures(figuresOf(table, subject), load);
  }
  return table;
}

function clientRows(table: Map<Subject, Figures>, total: Figures, rowCount: number): Load[] {
  const rows = busiestOf(table, rowCount).map(([subject, figures]) => loadOf(subject, figures)).sort(byActivity);
  const rest = remainderOf(total, rows);
  return rest === undefined ? rows : [...rows, create(LoadSchema, { kind: LoadKind.OTHER_CLIENTS, ...rest })];
}

/**
 * Returns the most detailed rows that fit. If there are too many, the column that causes the most requires a larger
 * share, which merges its rows into their prefixes. So no load is dropped, and no column displaces another.
 */
function keyRows(tree: Map<Subject, Figures>, rowCount: number): Load[] {
  const total = tree.get(ALL_KEYS) ?? noFigures();
  const minimums = addFigures(noFigures(), total, ROW_SHARE_MIN);
  const candidates = new Map([...tree].filter(([subject, whole]) => subject !== ALL_KEYS && reaches(whole, minimums)));
  let found = explainingRows(candidates, minimums);
  while (found.length > rowCount) {
    const counts = LOAD_COLUMNS.map((column) => found.filter((row) => reachesIn(column, row, minimums)).length);
    minimums[LOAD_COLUMNS[counts.lastIndexOf(Math.max(...counts))]] *= ROW_SHARE_GROWTH;
    found = explainingRows(candidates, minimums);
  }
  const rows = found.sort(byActivity);
  const rest = remainderOf(total, rows);
  return rest === undefined ? rows : [...rows, loadOf(ALL_KEYS, rest)];
}

/**
 * Finds the hierarchical heavy hitters in a table whose prefixes include all that is below them. A hot key gets a row. A
 * prefix gets one for the load that no row below it explains, if that is large enough. So the rows are as deep as the
 * load is concentrated, and no load is in two of them.
 */
function explainingRows(tree: Map<Subject, Figures>, minimums: Figures): Load[] {
  const rows: Load[] = [];
  const explained = new Map<Subject, Figures>();
  // A key precedes the prefix of the same name, which is its folder if it ends in a separator.
  for (const subject of [...tree.keys()].sort((a, b) => b.length - a.length || (a < b ? -1 : 1))) {
    const whole = tree.get(subject)!;
    const below = explained.get(subject) ?? noFigures();
    const rest = addFigures({ ...whole }, below, -1);
    const isRow = reaches(rest, minimums);
    if (isRow) rows.push(loadOf(subject, rest));
    let folder = folderOf(subject);
    while (folder !== undefined && !tree.has(folder)) folder = folderOf(folder);
    if (folder !== undefined) addFigures(figuresOf(explained, folder), isRow ? whole : below);
  }
  return rows;
}

/** Returns what the rows leave of the total, or undefined if that is nothing. */
function remainderOf(total: Figures, rows: readonly Figures[]): Figures | undefined {
  const rest = rows.reduce((left, row) => addFigures(left, row, -1), { ...total });
  return reaches(rest, addFigures(noFigures(), total, ROUNDING_SHARE)) ? rest : undefined;
}

function reaches(figures: Figures, minimums: Figures): boolean {
  return LOAD_COLUMNS.some((column) => reachesIn(column, figures, minimums));
}

function reachesIn(column: keyof Figures, figures: Figures, minimums: Figures): boolean {
  return minimums[column] > 0 && figures[column] >= minimums[column];
}

function byActivity(a: Load, b: Load): number {
  const activityOf = ({ reads, writes, events }: Load): number => reads + writes + events;
  return activityOf(b) - activityOf(a) || b.watchers - a.watchers;
}

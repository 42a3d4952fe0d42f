/** keelson.v1.Inspect/Top: sums the loads that the members measure, and chooses the rows that explain them. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { nameOf } from "../../cluster/membership/mod.ts";
import type { Load, TopRequest, TopResponse, TopResponseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import {
  addFigures,
  ALL_KEYS,
  busiestOf,
  type Figures,
  figuresOf,
  folderOf,
  loadOf,
  type Member,
  noFigures,
  shareOf,
  type Subject,
  subjectOf,
} from "../../member/mod.ts";
import type { ResponseStream } from "../implementation.ts";

const ROWS_DEFAULT = 10;
const ROWS_MAX = 100;
/** A key or prefix gets a row if it has this share of a total, apart from the rows below it. */
const ROW_SHARE_MIN = 0.04;
/** A smaller share is what rounding leaves of a subtraction. */
const ROUNDING_SHARE = 1e-9;

type Top = MessageInitShape<typeof TopResponseSchema>;

export async function* top(
  { limit }: TopRequest,
  { member, call }: { readonly member: Member; readonly call: ResponseStream },
): AsyncGenerator<Top> {
  const rowCount = limit > 0n ? Math.min(Number(limit), ROWS_MAX) : ROWS_DEFAULT;
  call.sendHeaders();
  while (!call.isClosed) {
    const { members } = member;
    const reports = await Promise.all(members.map(({ id }) => member.loadOf(id)));
    const unheardMembers = members.filter((_, i) => reports[i] === undefined).map(nameOf).sort();
    yield {
      ...topOf(reports.filter((one) => one !== undefined), rowCount),
      memberCount: members.length,
      unheardMembers,
    };
    // A member that is not in its own list measures nothing, so this loop would never wait.
    if (!members.some(({ id }) => id === member.id)) return;
  }
}

export function topOf(reports: readonly TopResponse[], rowCount: number): Top {
  const total = noFigures();
  for (const report of reports) addFigures(total, report.total ?? noFigures());
  const rowsOf = (table: Map<Subject, Figures>): Load[] =>
    busiestOf(table, total, rowCount).map(([subject, figures]) => loadOf(subject, figures)).sort(byActivity);
  return {
    total,
    clients: rowsOf(sumOf(reports.flatMap(({ clients }) => clients))),
    keys: rowsOf(explainingRows(sumOf(reports.flatMap(({ keys }) => keys)), total)),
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

/**
 * Finds the hierarchical heavy hitters in a table whose prefixes include all that is below them. A hot key gets a row. A
 * prefix gets one for the load that no row below it explains, if that is large enough. So the rows are as deep as the
 * load is concentrated, and no load is in two of them.
 */
function explainingRows(tree: Map<Subject, Figures>, total: Figures): Map<Subject, Figures> {
  const rows = new Map<Subject, Figures>();
  const explained = new Map<Subject, Figures>();
  // A key precedes the prefix of the same name, which is its folder if it ends in a slash.
  for (const subject of [...tree.keys()].sort((a, b) => b.length - a.length || (a < b ? -1 : 1))) {
    const whole = tree.get(subject)!;
    const below = explained.get(subject) ?? noFigures();
    const rest = addFigures({ ...whole }, below, -1);
    const isRow = shareOf(rest, total) >= (subject === ALL_KEYS ? ROUNDING_SHARE : ROW_SHARE_MIN);
    if (isRow) rows.set(subject, rest);
    let folder = folderOf(subject);
    while (folder !== undefined && !tree.has(folder)) folder = folderOf(folder);
    if (folder !== undefined) addFigures(figuresOf(explained, folder), isRow ? whole : below);
  }
  return rows;
}

function byActivity(a: Load, b: Load): number {
  const activityOf = ({ reads, writes, events }: Load): number => reads + writes + events;
  return activityOf(b) - activityOf(a) || b.watchers - a.watchers;
}

/**
 * Records a `recover` run from before its first directory swap until it is complete, so that it can be resumed. The
 * file is never moved. It is `D.recovering` beside the data directory D, or `D/recovering` if D cannot be renamed.
 */

import { dirname, join } from "node:path";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { type Layout, type Places, placesAt, RUN_RECORD_NAME } from "./places.ts";

export interface Run {
  readonly places: Places;
  /** The ID of the new member. If the live WAL has this ID, the WAL has already been swapped. */
  readonly memberId: string;
  readonly name: string;
  readonly clientUrl: string;
  /** The old data had an autopilot.json. */
  readonly hasAutopilot: boolean;
}

export function writeRun({ places: { dataDirectory, layout }, ...facts }: Run): Promise<void> {
  const path = pathOf(dataDirectory, layout.isDataInside);
  return writeAtomically(systemDisk, path, `${path}.tmp`, utf8(JSON.stringify({ ...layout, ...facts })));
}

/**
 * Reads the record of an interrupted run, if there is one. Paths are recomputed and never taken from the record, since
 * root may run this on a directory that another user controls.
 */
export async function readRun(dataDirectory: string, walDirectory: string): Promise<Run | undefined> {
  for (const isDataInside of [false, true]) {
    const bytes = await readSmallFile(systemDisk, pathOf(dataDirectory, isDataInside));
    const { time, isWalInside, memberId, name, clientUrl, hasAutopilot } = bytes && parseObject(utf8Text(bytes)) || {};
    if (typeof time !== "string" || !/^\w+$/.test(time)) continue;
    const layout: Layout = { time, isDataInside, isWalInside: isWalInside === true };
    return {
      places: placesAt(dataDirectory, walDirectory, layout),
      memberId: String(memberId),
      name: String(name),
      clientUrl: String(clientUrl),
      hasAutopilot: hasAutopilot === true,
    };
  }
  return undefined;
}

export async function removeRun({ places: { dataDirectory, layout } }: Run): Promise<void> {
  const path = pathOf(dataDirectory, layout.isDataInside);
  await systemDisk.remove(path);
  await systemDisk.syncDirectory(dirname(path));
}

function pathOf(dataDirectory: string, isInside: boolean): string {
  return isInside ? join(dataDirectory, RUN_RECORD_NAME) : `${dataDirectory}.${RUN_RECORD_NAME}`;
}

/** The records of a member that stay true when `recover` gives its data a new cluster ID. */

import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { COPY_PATH, LEDGER_PATH } from "../../member/mod.ts";

/** Copies which version of the users file the member has had, and any ledger that the cluster has yet to take over. */
export async function carryRecords(dataDirectory: string, recovered: string): Promise<void> {
  for (const name of [COPY_PATH, LEDGER_PATH]) {
    const bytes = await readSmallFile(systemDisk, `${dataDirectory}/${name}`);
    const path = `${recovered}/${name}`;
    if (bytes !== undefined) await writeAtomically(systemDisk, path, `${path}.tmp`, bytes);
  }
}

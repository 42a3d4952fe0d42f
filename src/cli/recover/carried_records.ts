/** The records of a member that stay true when `recover` gives its data a new cluster ID. */

import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { LEDGER_PATH } from "../../member/mod.ts";

/** Copies the ledger of the users file, which the cluster has yet to take over if 0.11.0 has written it. */
export async function carryRecords(dataDirectory: string, recovered: string): Promise<void> {
  const bytes = await readSmallFile(systemDisk, `${dataDirectory}/${LEDGER_PATH}`);
  const path = `${recovered}/${LEDGER_PATH}`;
  if (bytes !== undefined) await writeAtomically(systemDisk, path, `${path}.tmp`, bytes);
}

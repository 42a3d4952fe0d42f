/** The records of a member that stay true when `recover` gives its data a new cluster ID. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { IncarnationFile, LEDGER_PATH } from "../../member/mod.ts";

/** Copies the records from the data directory of the cluster `clusterId` to the `recovered` one. */
export async function carryRecords(dataDirectory: string, clusterId: string, recovered: string): Promise<void> {
  await carryLedger(dataDirectory, clusterId, recovered);
}

/** Without its ledger of the users file, the member would grant the whole file again, and revoke nothing. */
async function carryLedger(dataDirectory: string, clusterId: string, recovered: string): Promise<void> {
  const bytes = await readSmallFile(systemDisk, `${dataDirectory}/${LEDGER_PATH}`);
  const ledger = bytes && parseObject(utf8Text(bytes));
  if (ledger?.clusterId !== clusterId) return;
  const { history } = (await IncarnationFile.open(systemDisk, recovered)).record;
  const path = `${recovered}/${LEDGER_PATH}`;
  const text = JSON.stringify({ ...ledger, clusterId: history.clusterId });
  await writeAtomically(systemDisk, path, `${path}.tmp`, utf8(`${text}\n`));
}

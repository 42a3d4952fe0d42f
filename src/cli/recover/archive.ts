/** Chooses the backup that `recover` adds to the survivor's data: that of `--archive`, or else the member's own. */

import type { Archive } from "../../backup/mod.ts";
import { badArguments, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { archives } from "../backup/mod.ts";

export const WITHOUT_ADVICE = "This member has a backup, which may hold writes that the member lacks. If it has " +
  "moved, name it with --archive. To give those writes up, use --without-archive.";

/** Returns undefined if the member has no backup, or is told to do without. Rejects with a CommandError. */
export async function archiveOf({ flags, console }: Invocation, dataDirectory: string): Promise<Archive | undefined> {
  const { openArchive, rememberedBackup } = await archives();
  const address = flags.string("archive");
  const keyFile = flags.string("backup-key-file");
  const goesWithout = flags.boolean("without-archive");
  if (address !== "" && goesWithout) throw badArguments("--archive and --without-archive are mutually exclusive");
  if (address !== "") return await openArchive(address, keyFile, console);
  try {
    const own = goesWithout ? undefined : await rememberedBackup(dataDirectory);
    if (own !== undefined) {
      console.error(`Reading this member's backup, ${own.address}\n`);
      // An outage is not waited out, so that the operator learns at once how to do without the backup.
      return await openArchive(own.address, keyFile || own.keyFile, console, false);
    }
  } catch (error) {
    throw failed(`${(error as Error).message}\n${WITHOUT_ADVICE}`);
  }
  return undefined;
}

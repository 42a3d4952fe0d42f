/** `backup adopt` asks a member's archiver to take its backup from whichever cluster owns it. */

import { join } from "node:path";
import { ADOPTION_NAME } from "../../backup/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { writeAtomically } from "../../io/atomic_file.ts";
import { copyOwner, systemDisk } from "../../io/system/mod.ts";
import { failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { workDirectoryOf } from "./records.ts";

export async function adoptBackup({ flags, console }: Invocation): Promise<void> {
  const dataDirectory = flags.string("data-dir");
  if (await systemDisk.stat(join(dataDirectory, "member", "snap")) === undefined) {
    throw failed(`${dataDirectory} is not the data directory of a member`);
  }
  const directory = workDirectoryOf(flags);
  if (await systemDisk.stat(directory) === undefined) {
    if (flags.string("work-dir") !== "") throw failed(`there is no directory ${directory}`);
    await systemDisk.makeDirectory(directory);
    // The archiver runs as the owner of the data directory, and must be able to work in this folder.
    await copyOwner(dataDirectory, directory);
  }
  const path = join(directory, ADOPTION_NAME);
  await writeAtomically(systemDisk, path, `${path}.tmp`, EMPTY_BYTES);
  console.out(
    "This member's archiver takes the backup within seconds, or when it starts. `keelson status` shows the result.\n" +
      "Any other cluster with that --backup-to then stores nothing.\n",
  );
}

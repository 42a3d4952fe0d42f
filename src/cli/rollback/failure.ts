/** Turns failures into errors that say what to do next. */

import { keyText } from "../../base/text/key_text.ts";
import { EtcdError } from "../../client/mod.ts";
import { DiskError } from "../../io/disk.ts";
import { RollbackError, type RollbackErrorKind } from "../../client/rollback/mod.ts";
import { type ClientSettings, explain } from "../../connection/mod.ts";
import { CommandError, failed } from "../../terminal/command_line/mod.ts";

const BY_REVISION = "Use --to-revision (`keelson watch --prefix PREFIX --rev R -w json` lists the changes since R), " +
  "or --to-time with --from and a backup URL.";

const ADVICE: Readonly<Record<RollbackErrorKind, string>> = {
  compacted: "The history no longer has that state. Read it with --from from a backup URL or a snapshot file.",
  base_compacted: "Nothing was changed. Run the command again, without --base-revision.",
  future: "`keelson status` shows the current revision, and warns of clocks that differ.",
  revision_too_large: "Copy the keys into a new cluster with `etcdctl make-mirror`.",
  no_times: `${BY_REVISION} \`keelson backup run\` records times for etcd too.`,
  unknown_time: BY_REVISION,
  memory: "Select a smaller prefix.",
  permission: "Use root, or grant a role: keelson role grant-permission ROLE --prefix readwrite PREFIX",
  quota:
    "Free space, or have the operator raise that limit. `keelson status` shows the cluster's, `keelson namespace usage` a tenant's.",
  too_large: "Raise --max-request-bytes on the members and on this command.",
};

export async function asCommandError(error: unknown, settings: ClientSettings | undefined): Promise<unknown> {
  if (error instanceof RollbackError) {
    const key = error.key === undefined ? "" : `${keyText(error.key)}: `;
    return failed(`${key}${error.message}\n${ADVICE[error.kind]}`);
  }
  if (error instanceof EtcdError && settings !== undefined) {
    return failed(await explain(error, settings));
  }
  return error;
}

/** Resolves to undefined if the file is missing, damaged, of another kind or in use. */
export async function ifReadable<Result>(reading: Promise<Result>): Promise<Result | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof CommandError || error instanceof DiskError) return undefined;
    throw error;
  }
}

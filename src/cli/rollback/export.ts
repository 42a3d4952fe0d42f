/** Implements `keelson export`. */

import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { equalBytes } from "../../base/bytes.ts";
import { formatSize } from "../../base/text/size.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { isManaged, keyCountText, PrefixCheck, type Stored } from "../../client/rollback/mod.ts";
import { badArguments, ExitCode, failed, Interruption, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { refuseDoubt } from "../target.ts";
import { readTarget } from "../moment.ts";
import { prefixName, readSelection } from "./arguments.ts";
import { earlierExport, type ExportHead, writeExport } from "./export_file.ts";
import { asCommandError } from "./failure.ts";
import { clusterDoubt, currentIdentity } from "./identity.ts";
import type { Origin } from "./offline_origin.ts";
import { historyOrigin, offlineOrigin, openCluster, originKind } from "./origin.ts";
import { textFormatOf } from "./text_export.ts";

export async function exportPrefix(invocation: Invocation): Promise<number> {
  const { flags, console, arguments: [path] } = invocation;
  const prefix = readSelection(flags);
  const target = readTarget(flags);
  const session = originKind(flags) === "history" ? await openCluster(invocation) : undefined;
  try {
    const earlier = await readDestination(path);
    const origin = session === undefined
      ? await offlineOrigin(invocation, prefix, target)
      : await historyOrigin(session, prefix, target);
    try {
      const identity = session ? await currentIdentity(session.caller, prefix) : origin.identity;
      const head = { prefix, revision: origin.revision, identity };
      const isCurrent = session !== undefined && target.kind === "newest";
      refuseDoubt(invocation, replacementDoubt(path, earlier, head, isCurrent));
      const check = session === undefined ? new PrefixCheck(prefix) : await PrefixCheck.in(session.caller, prefix);
      if (origin.caveat !== undefined) console.error(`Warning: ${origin.caveat}\n`);
      return await save(invocation, head, origin, check);
    } finally {
      await origin.close?.();
    }
  } catch (error) {
    throw await asCommandError(error, session?.settings);
  }
}

/** Returns a doubt if the `earlier` export has keys that `head`'s does not supersede. */
function replacementDoubt(
  path: string,
  earlier: Partial<ExportHead>,
  head: ExportHead,
  isCurrent: boolean,
): string | undefined {
  const doubt = clusterDoubt(path, earlier.identity, head.identity);
  if (doubt !== undefined) return doubt;
  // A cluster whose disks were reverted keeps its identity, and so does one that etcd has founded again.
  if (isCurrent && head.revision < (earlier.revision ?? 0)) {
    return `${path} is of revision ${earlier.revision}, but this cluster is only at ${head.revision}: ` +
      "it is another cluster, or has lost data. Use another name to keep the file.";
  }
  if (earlier.prefix === undefined) return undefined;
  if (!equalBytes(earlier.prefix, head.prefix)) {
    return `${path} is the export of ${prefixName(earlier.prefix)}. Use another name to keep it.`;
  }
  if (earlier.identity !== undefined || textFormatOf(path) !== "JSON") return undefined;
  return `${path} may be another cluster's export: JSON does not record the cluster, as YAML and binary exports do. ` +
    "Use another name to keep it.";
}

/** Returns what is known of the export that `path` would replace. Throws a CommandError for any other file. */
async function readDestination(path: string): Promise<Partial<ExportHead>> {
  if (path === "" || path === "-") throw badArguments("export writes a file: name one, such as keys.export");
  // The finished export is renamed to `path`, which would replace a device or a pipe such as /dev/stdout.
  if (path.endsWith("/") || (existsSync(path) && !statSync(path).isFile())) {
    throw badArguments(`${path} is not a regular file: name one, such as keys.export`);
  }
  if (await systemDisk.stat(dirname(path)) === undefined) throw failed(`the directory ${dirname(path)} does not exist`);
  const earlier = (await systemDisk.stat(path))?.size ? await earlierExport(systemDisk, path) : {};
  if (earlier !== undefined) return earlier;
  throw failed(`${path} exists and is not an export file\nRemove it, or use another name.`);
}

async function save(
  { console, arguments: [path] }: Invocation,
  head: ExportHead,
  origin: Origin,
  check: PrefixCheck,
): Promise<number> {
  const { prefix } = head;
  const line = new LiveLine(console);
  using interruption = new Interruption(console);
  const what = `${prefixName(prefix)} at ${origin.description}`;
  let readCount = 0;
  let exportedCount = 0;
  let leasedCount = 0;
  async function* pages(): AsyncGenerator<Stored[]> {
    for await (const all of origin.source(interruption.signal)) {
      const page = all.filter(({ key }) => isManaged(prefix, key));
      readCount += all.length;
      exportedCount += page.length;
      for (const { key, lease } of page) {
        check.add(key);
        if (lease !== 0n) leasedCount++;
      }
      line.show(() => `exporting: ${readCount} keys`);
      yield page;
    }
    if (exportedCount > 0 || ((await systemDisk.stat(path))?.size ?? 0) === 0) return;
    throw failed(
      `there are no keys to export (${what}), so ${path} was not replaced\n` +
        "Check the prefix. To write an empty export, remove the file or use another name.",
    );
  }
  try {
    const { keyCount, size } = await writeExport(systemDisk, path, head, pages()).finally(() => line.clear());
    console.out(`Exported ${what} to ${path}: ${keyCountText(keyCount)}, ${formatSize(size)}\n`);
    const doubt = check.doubt(keyCount === 0);
    console.error(doubt === undefined ? check.note : `Warning: ${doubt} Check the file before you hand it on.\n`);
    if (keyCount === 0) console.error("Warning: the export has no keys; check the prefix\n");
    if (readCount > keyCount) console.out(`Left out ${keyCountText(readCount - keyCount)} of Keelson's own.\n`);
    if (leasedCount > 0) {
      console.out(
        `With a lease: ${keyCountText(leasedCount)}. Import skips them without --live-leases or --expired-leases.\n`,
      );
    }
    return ExitCode.SUCCESS;
  } catch (error) {
    if (interruption.exitCode === undefined) throw error;
    console.error("Error: interrupted; nothing was saved\n");
    return interruption.exitCode;
  }
}

/** `keelson import`. */

import { existsSync, statSync } from "node:fs";
import { concatBytes } from "../../base/bytes.ts";
import { abortError } from "../../client/mod.ts";
import type { File } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/mod.ts";
import type { Source } from "../../client/rollback/mod.ts";
import type { Session } from "../../connection/mod.ts";
import type { Invocation } from "../../terminal/command_line/mod.ts";
import { badArguments, prefixName, prefixWords, readPrefix } from "./arguments.ts";
import { readExport, readExportHead } from "./export_file.ts";
import { asCommandError } from "./failure.ts";
import { openCluster } from "./origin.ts";
import { readWriteOptions, reconcile } from "./reconcile.ts";

export async function importFile(invocation: Invocation): Promise<number> {
  const { flags, arguments: [path] } = invocation;
  const options = readWriteOptions(invocation);
  const newPrefix = flags.isSet("prefix") ? readPrefix(flags, "Omit it to keep the exported prefix.") : undefined;
  if (path === "-" || (existsSync(path) && !statSync(path).isFile())) {
    throw badArguments(`${path} is not a regular file: import checks the whole file first, and then reads it again`);
  }
  let file: File | undefined;
  let session: Session | undefined;
  try {
    file = await systemDisk.open(path);
    const head = await readExportHead(file);
    const prefix = newPrefix ?? head.prefix;
    const isPruned = flags.boolean("prune");
    session = await openCluster(invocation);
    return await reconcile(invocation, session, {
      ...options,
      title: `Import of ${path} (${prefixName(head.prefix)} at revision ${head.revision})` +
        (newPrefix === undefined ? "" : ` into ${prefixName(newPrefix)}`),
      prefix,
      source: fileSource(file, head.prefix.length, prefix),
      keepsOtherKeys: !isPruned,
      words: [
        ...["import", path.startsWith("-") ? `./${path}` : path],
        ...newPrefix === undefined ? [] : prefixWords(newPrefix),
        ...isPruned ? ["--prune"] : [],
      ],
    });
  } catch (error) {
    throw await asCommandError(error, session?.settings);
  } finally {
    await file?.close();
  }
}

function fileSource(file: File, oldPrefixSize: number, prefix: Uint8Array): Source {
  return async function* (signal) {
    for await (const page of readExport(file)) {
      if (signal?.aborted) throw abortError(signal);
      yield page.map(({ key, value, lease }) => ({
        key: concatBytes([prefix, key.subarray(oldPrefixSize)]),
        value,
        lease,
      }));
    }
  };
}

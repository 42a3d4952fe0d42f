/** Implements `keelson import`. */

import { existsSync, statSync } from "node:fs";
import { concatBytes, equalBytes, latin1 } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { abortError } from "../../client/mod.ts";
import type { File } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/mod.ts";
import type { Source, Stored } from "../../client/rollback/mod.ts";
import type { Session } from "../../connection/mod.ts";
import { badArguments, type Invocation } from "../../terminal/command_line/mod.ts";
import { readPrefix } from "../target.ts";
import { prefixName, readWriteOptions } from "./arguments.ts";
import { type OpenExport, openExport } from "./export_file.ts";
import { asCommandError } from "./failure.ts";
import { openCluster } from "./origin.ts";
import { reconcile } from "./reconcile.ts";
import { sourceTask } from "./tasks.ts";
import { END_LINE } from "./text_export.ts";

const SLASH = 0x2f;
const PRUNES_ALL =
  "The file's prefix is empty, so it covers all keys of all tenants, and --prune deletes those that it lacks.";
const PRUNES_MOST =
  "--prune would delete most keys under the prefix. Check the file: a failed download can look like a flat map.";

export async function importFile(invocation: Invocation): Promise<number> {
  const { flags, arguments: [path] } = invocation;
  const options = readWriteOptions(flags);
  const newPrefix = flags.isSet("prefix") ? readPrefix(flags, "Omit it to keep the exported prefix.") : undefined;
  if (path === "-" || (existsSync(path) && !statSync(path).isFile())) {
    throw badArguments(`${path} is not a regular file: import checks the whole file before it writes`);
  }
  let file: File | undefined;
  let session: Session | undefined;
  try {
    file = await systemDisk.open(path);
    const head = await openExport(file);
    const { foreign } = head;
    if (foreign !== undefined && newPrefix === undefined && flags.boolean("prune")) {
      throw badArguments(
        `${path} (${foreign.name}) names no prefix, so it is unclear which keys --prune should delete\n` +
          "Omit --prune, or import a file from `keelson export`.\n" +
          "--prefix renames keys: with --prefix /app/, color becomes /app/color. Add it only if the file's keys lack it.",
      );
    }
    if (foreign?.keys.length === 0 && !flags.boolean("prune")) {
      throw badArguments(`${path} (${foreign.name}) has no keys\nCheck the command that wrote it.`);
    }
    const prefix = newPrefix ?? head.prefix;
    // `--prefix /` usually suggests an unset shell variable, but here it adds the slash that Consul's keys lack.
    const hasFullNames = foreign !== undefined && !flags.boolean("prune") && ["", "/"].includes(latin1(prefix));
    const revision = head.revision === undefined ? "" : ` at revision ${head.revision}`;
    const source = fileSource(head, prefix);
    session = await openCluster(invocation);
    return await reconcile(
      invocation,
      session,
      sourceTask(session, {
        ...options,
        title: `Import of ${path} (${foreign?.name ?? prefixName(head.prefix)}${revision})` +
          (newPrefix === undefined ? "" : ` into ${prefixName(newPrefix)}`),
        prefix: hasFullNames ? concatBytes([prefix, commonPrefix(foreign.keys)]) : prefix,
        isPrefixDerived: hasFullNames,
        source,
        keepsOtherKeys: !flags.boolean("prune"),
        prunedTo: flags.boolean("prune") ? source : undefined,
        renamedFrom: equalBytes(prefix, head.prefix) ? undefined : head.prefix,
        isFile: true,
        sourceDoubts: head.isCutShort
          ? [`${path} was cut short: it lacks the line "${END_LINE}". Copy or export it again.`]
          : [],
        doubts: ({ summary: { delete: deleted, update, unchanged } }) => [
          ...foreign?.doubts ?? [],
          ...newPrefix && foreign ? joinDoubts(newPrefix, foreign.keys) : [],
          // Only `--all` asks for every key. An empty prefix in a file may be a template's unset variable.
          ...prefix.length === 0 && deleted > 0 ? [PRUNES_ALL] : [],
          ...foreign?.isFormatGuessed && deleted > update + unchanged ? [PRUNES_MOST] : [],
        ],
      }),
    );
  } catch (error) {
    throw await asCommandError(error, session?.settings);
  } finally {
    await file?.close();
  }
}

/** Returns a warning if putting `prefix` before the keys gives names that the user is unlikely to want. */
function joinDoubts(prefix: Uint8Array, keys: readonly Stored[]): string[] {
  const endsInSlash = prefix.at(-1) === SLASH;
  const endsInWord = /[a-z\d]$/i.test(latin1(prefix));
  // Detect keys that already include the end of the prefix. For the prefix /prod/app/, those begin with prod/app/ or
  // app/, with or without a leading slash.
  const tails = latin1(prefix).split("/").map((_, i, parts) => parts.slice(i).join("/")).filter(Boolean);
  const repeats = (name: string): boolean => tails.some((tail) => name.startsWith(tail) || name.startsWith(`/${tail}`));
  const odd = keys.find(({ key }) => repeats(latin1(key)) || (key[0] === SLASH ? endsInSlash : endsInWord));
  if (odd === undefined) return [];
  const joined = keyText(concatBytes([prefix, odd.key]));
  return [`--prefix is put before each key of this file, so ${keyText(odd.key)} would become ${joined}.`];
}

/** The longest common prefix of the sorted keys. The import reads no other keys, and needs no permission for them. */
function commonPrefix(keys: readonly Stored[]): Uint8Array {
  if (keys.length === 0) return new Uint8Array(0);
  const first = keys[0].key;
  const last = keys.at(-1)!.key;
  let size = 0;
  while (size < first.length && first[size] === last[size]) size++;
  return first.subarray(0, size);
}

function fileSource(exported: OpenExport, prefix: Uint8Array): Source {
  return async function* (signal) {
    for await (const page of exported.pages()) {
      if (signal?.aborted) throw abortError(signal);
      yield page.map(({ key, value, lease }) => ({
        key: concatBytes([prefix, key.subarray(exported.prefix.length)]),
        value,
        lease,
      }));
    }
  };
}

/** `keelson rollback`. */

import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import type { Invocation } from "../../terminal/command_line/mod.ts";
import { badArguments, prefixName, prefixWords, readSelection, readTarget } from "./arguments.ts";
import { asCommandError } from "./failure.ts";
import { historyOrigin, offlineOrigin, openCluster, originKind } from "./origin.ts";
import { readWriteOptions, reconcile } from "./reconcile.ts";

export async function rollBack(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const prefix = readSelection(flags);
  const target = readTarget(flags);
  const kind = originKind(flags);
  if (target.kind === "newest" && kind !== "snapshot") {
    throw badArguments('--to-time or --to-revision is required, for example --to-time "10m ago"');
  }
  const options = readWriteOptions(invocation);
  const session = await openCluster(invocation);
  try {
    const { source, description, words, caveat, close } = kind === "history"
      ? await historyOrigin(session, prefix, target)
      : await offlineOrigin(invocation, prefix, target);
    if (caveat !== undefined) console.error(`Warning: ${caveat}\n`);
    return await reconcile(invocation, session, {
      ...options,
      title: `Rollback of ${prefixName(prefix)} to ${description}`,
      prefix,
      source,
      keepsOtherKeys: false,
      words: ["rollback", ...prefixWords(prefix), ...words],
      reservedWords: ["rollback", ...prefixWords(RESERVED_PREFIX), ...words],
    }).finally(close);
  } catch (error) {
    throw await asCommandError(error, session.settings);
  }
}

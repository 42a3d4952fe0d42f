/** Lets commands read the backup of their context. */

import { chosenContext } from "../../connection/mod.ts";
import { type Invocation, UsageError } from "../../terminal/command_line/mod.ts";

/**
 * Sets --from and --backup-key-file from the context, unless --from is given: the key belongs to one backup. Throws a
 * UsageError if that leaves no backup.
 */
export function withBackup(invocation: Invocation): Invocation {
  const { flags, console } = invocation;
  if (flags.isSet("from")) return invocation;
  const context = chosenContext(flags, console);
  if (context?.backup === undefined) {
    const reason = context === undefined ? "no context is in effect" : `the context ${context.name} has no backup`;
    throw new UsageError(`required flag(s) "from" not set, and ${reason}`);
  }
  flags.set(flags.find("from")!, context.backup);
  const keyFile = context["backup-key-file"];
  if (keyFile !== undefined && !flags.isSet("backup-key-file")) flags.set(flags.find("backup-key-file")!, keyFile);
  console.error(`Reading ${context.backup}, the backup of the context ${context.name}.\n`);
  return invocation;
}

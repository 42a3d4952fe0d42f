import { systemDisk } from "../../io/system/mod.ts";
import { IncarnationFile } from "../../member/mod.ts";
import { badArguments, failed, type Invocation } from "../../terminal/command_line/mod.ts";

const RESULTS = {
  discard: "The member sets its data aside, in removed-* in its data directory, and joins the cluster.",
  keep: "The member takes part with this data. It is held again if the other side still serves.",
} as const;

/**
 * `keelson resolve` records whether to keep or discard a member's data that conflicts with its cluster's. It writes
 * that decision to the data directory, where the member finds it.
 */
export async function resolve({ flags, console }: Invocation): Promise<void> {
  if (flags.boolean("keep") === flags.boolean("discard")) throw badArguments("pass either --discard or --keep");
  const resolution = flags.boolean("keep") ? "keep" : "discard";
  const directory = flags.string("data-dir");
  if (await systemDisk.stat(`${directory}/member`) === undefined) {
    throw failed(`there is no member in ${directory}: pass the member's own --data-dir`);
  }
  const file = await IncarnationFile.open(systemDisk, directory);
  if (file.record.supersededBy === undefined) {
    throw failed(
      `the member in ${directory} is not held; \`keelson status\` names those that are\n` +
        "If it names this one, its disk is too full to record the hold: make space, and run this again.",
    );
  }
  await file.resolve(resolution);
  console.out(`${RESULTS[resolution]}\nThat happens within seconds if it runs, and otherwise at its next start.\n`);
}

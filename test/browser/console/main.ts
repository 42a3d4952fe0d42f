/**
 * A part of `npm run test:browser`: the console of real members in a real Chromium. Each screen is used by mouse and by
 * keys; `axe` looks at it in both themes; any breach of the content policy, any error and any dialog of a script fails. Then come
 * members that stop, pages that attack, and far more data than a screen can show.
 *
 *     --only keys,cluster   only these screens and stories
 *     --checks REGEXP       only checks with such a name; those of `controls` do not depend on each other
 *     --firefox             use Firefox, by default for the main screens and for signing in
 *     --executable PATH     test this executable, such as an earlier release, instead of building one
 *
 * KEELSON_PICTURES names a folder, in which pictures of all screens are then saved.
 */

import process from "node:process";
import { parseArgs } from "node:util";
import { advice, deletedBackup, pausedLeader } from "./advice.ts";
import { busiest } from "./busiest.ts";
import { clients } from "./clients.ts";
import { cluster } from "./cluster.ts";
import { commands } from "./commands.ts";
import { controls } from "./controls.ts";
import { drafts } from "./drafts.ts";
import { editing } from "./editing.ts";
import { useEveryScreen } from "./every_screen.ts";
import { everyday } from "./everyday.ts";
import { finding } from "./finding.ts";
import { hostile, NAMES } from "./hostile.ts";
import { interruptions } from "./interruptions.ts";
import { failover, gaps, live } from "./live.ts";
import { longRollback } from "./long_rollback.ts";
import { much } from "./much.ts";
import { backupToAzure, backupToS3, demo, operating } from "./operating.ts";
import { outcomes } from "./outcomes.ts";
import { pastChanges, replaced } from "./replaced.ts";
import { restart } from "./restart.ts";
import { rollback } from "./rollback.ts";
import { secret } from "./secret.ts";
import { signingIn } from "./signing_in.ts";
import { slips } from "./slips.ts";
import { tenants } from "./tenants.ts";
import { launchChromium, launchFirefox, Trial } from "./trial.ts";
import { truth } from "./truth.ts";
import { writes } from "./writes.ts";

/** Only a hang should reach this timeout. */
const TIMEOUT_MS = 2_700_000;

const TEXT = { type: "string" } as const;
const OPTIONS = { only: TEXT, checks: TEXT, executable: TEXT, firefox: { type: "boolean" } } as const;
const IN_FIREFOX = "overview,keys,history,watch,access,metrics,signingIn";
const { firefox, only = firefox ? IN_FIREFOX : undefined, checks, executable } = parseArgs({ options: OPTIONS }).values;
const isWanted = (name: string) => only === undefined || only.split(",").includes(name);

const trial = await Trial.start(await (firefox ? launchFirefox() : launchChromium(NAMES)), executable);
trial.wanted = new RegExp(checks ?? "");
setTimeout(() => {
  console.error(`the console's checks take longer than ${TIMEOUT_MS / 1000} s`);
  void trial.end().finally(() => process.exit(1));
}, TIMEOUT_MS).unref();

try {
  await useEveryScreen(trial, isWanted);
  for (
    const story of [
      everyday,
      drafts,
      restart,
      secret,
      signingIn,
      busiest,
      clients,
      rollback,
      longRollback,
      live,
      gaps,
      replaced,
      pastChanges,
      failover,
      editing,
      outcomes,
      finding,
      operating,
      backupToS3,
      backupToAzure,
      demo,
      commands,
      cluster,
      hostile,
      much,
      writes,
      interruptions,
      slips,
      truth,
      tenants,
      advice,
      deletedBackup,
      pausedLeader,
      controls,
    ]
  ) {
    await trial.clear();
    if (isWanted(story.name)) await story(trial);
  }
} catch (error) {
  trial.failures.push((error as Error).stack ?? String(error));
}

const { failures, passedCount } = trial;
await trial.end();
for (const failure of failures) console.error(failure);
console.log(
  failures.length === 0
    ? `${passedCount} checks of the console passed`
    : `${passedCount} checks of the console passed, and ${failures.length} things were wrong`,
);
process.exit(failures.length === 0 ? 0 : 1);

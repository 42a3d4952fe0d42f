/**
 * `npm run test:release`: starts what `npm run release` has made, and inspects the files that Debian cannot start. It
 * needs root and a Debian with systemd. A trial whose requirement is missing is skipped, or fails with KEELSON_NO_SKIP=1.
 * `--only WORD` selects the trials that have that word in their name.
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { isSkipForbidden, MissingRequirement } from "../../runner/requirement.ts";
import { findTrials } from "./trials.ts";

process.chdir(join(import.meta.dirname, "../../.."));
const { values: { only = "" } } = parseArgs({ options: { only: { type: "string" } } });
if (process.getuid!() !== 0) throw new Error("only root can give the servers a network and devices of their own");

const folder = await mkdtemp(join(tmpdir(), "keelson-test-release-"));
const counts = { passed: 0, failed: 0 };
try {
  for (const { name, run } of await findTrials(folder)) if (name.includes(only)) await attempt(name, run);
} finally {
  await rm(folder, { recursive: true });
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 && counts.passed > 0 ? 0 : 1;

async function attempt(name: string, run: () => PromiseLike<unknown>): Promise<void> {
  try {
    await run();
    counts.passed++;
    console.log(`ok: ${name}`);
  } catch (error) {
    if (error instanceof MissingRequirement && !isSkipForbidden()) {
      return console.log(`skip: ${name}: ${error.message}`);
    }
    counts.failed++;
    const { stdout, stderr } = error as { stdout?: Buffer; stderr?: Buffer };
    console.log(`FAIL: ${name}: ${error}\n${stdout ?? ""}${stderr ?? ""}`);
  }
}

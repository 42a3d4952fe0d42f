import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { RELEASE_0_1, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6 } from "../cluster/releases.ts";
import { Traffic } from "../cluster/traffic.ts";
import { Trio } from "../cluster/trio.ts";
import type { Case, Context } from "../context.ts";
import { programPath } from "../tools.ts";

const ALL = [0, 1, 2];
const TIER_REASON = "builds a release from the repository's history";

export const upgrade: Case = {
  name: "upgrade",
  about: "a self-managing cluster of 0.1.0 with a backup upgrades member by member under load, and goes back",
  release: TIER_REASON,
  needs: [RELEASE_0_1],
  run: (context) => upgradeFrom(context, [RELEASE_0_1.path]),
};

export const upgradeFromSecondRelease: Case = {
  name: "upgrade_0_2",
  about: "the same from 0.2.0",
  release: TIER_REASON,
  needs: [RELEASE_0_2],
  run: (context) => upgradeFrom(context, [RELEASE_0_2.path]),
};

export const upgradeFromThirdRelease: Case = {
  name: "upgrade_0_3",
  about: "the same from 0.3.0",
  release: TIER_REASON,
  needs: [RELEASE_0_3],
  run: (context) => upgradeFrom(context, [RELEASE_0_3.path]),
};

export const upgradeFromFourthRelease: Case = {
  name: "upgrade_0_4",
  about: "the same from 0.4.0",
  release: TIER_REASON,
  needs: [RELEASE_0_4],
  run: (context) => upgradeFrom(context, [RELEASE_0_4.path]),
};

export const upgradeFromFifthRelease: Case = {
  name: "upgrade_0_5",
  about: "the same from 0.5.0",
  release: TIER_REASON,
  needs: [RELEASE_0_5],
  run: (context) => upgradeFrom(context, [RELEASE_0_5.path]),
};

export const upgradeFromSixthRelease: Case = {
  name: "upgrade_0_6",
  about: "the same from 0.6.0",
  nightly: TIER_REASON,
  needs: [RELEASE_0_6],
  run: (context) => upgradeFrom(context, [RELEASE_0_6.path]),
};

async function upgradeFrom(context: Context, released: string[]): Promise<string> {
  const trio = new Trio(context);
  const from = `file://${join(context.directory, "store")}`;
  const flags = ["--backup-to", from, "--backup-interval", "500ms"];
  const endpoints = ALL.map((n) => trio.endpoint(n));
  const compare = () => executeOrThrow(programPath("traffic"), ["compare", "--endpoints", endpoints.join()]);
  const restart = async (n: number, command?: string[]): Promise<void> => {
    await trio.stop(n, "SIGTERM");
    trio.startPiloted(n, flags, command);
    await trio.put("yes", n);
    await compare();
  };
  mkdirSync(join(context.directory, "store"));
  for (const n of ALL) trio.startPiloted(n, flags, released);
  const founders = await trio.voters("m0,m1,m2");

  const traffic = await Traffic.start(context, { endpoints, clientEnvironment: {} }, ["--workers", "3"]);
  for (const n of ALL) await restart(n);
  for (const n of ALL) await restart(n, released);
  for (const n of [0, 1]) await restart(n);
  assert.deepEqual(await trio.voters("m0,m1,m2"), founders);
  // A mixed cluster still heals.
  await trio.stop(1, "SIGKILL");
  rmSync(trio.directory(1), { recursive: true });
  trio.startPiloted(1, flags);
  await trio.voters("m0,m1,m2", founders.m1);
  await restart(2);
  const verdict = await traffic.judge();

  const contentsOf = (n: number): Promise<string> =>
    until(async () => (await trio.etcdctl(n, "get", "", "--prefix")).stdout || undefined, `m${n} serves`);
  const contents = await contentsOf(0);
  for (const n of ALL) await trio.stop(n, "SIGTERM");
  for (const n of ALL) assert.doesNotMatch(readFileSync(`${trio.directory(n)}.log`, "utf8"), /conflict: /);
  const { code, stdout } = await trio.keelson("backup", "verify", "--from", from);
  assert.equal(code, 0, stdout);
  await executeOrThrow(released[0], ["backup", "verify", "--from", from]);

  for (const n of ALL) trio.startStatic(n, [programPath("server")]);
  for (const n of ALL) assert.equal(await contentsOf(n), contents);

  // The backup, which both releases have written, restores all members.
  for (const n of ALL) await trio.stop(n, "SIGKILL");
  for (const n of ALL) rmSync(trio.directory(n), { recursive: true });
  for (const n of ALL) trio.startPiloted(n, [...flags, "--restore-if-empty"]);
  for (const n of ALL) assert.equal(await contentsOf(n), contents);
  return verdict;
}

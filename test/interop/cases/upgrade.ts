import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { builtCheckoutOf } from "../../drill/site/programs.ts";
import { delay, until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Trio } from "../cluster/trio.ts";
import type { Case, Context } from "../context.ts";
import { programPath } from "../tools.ts";

const ALL = [0, 1, 2];
const PUT_PAUSE_MS = 10;
/** That each member acknowledges between two steps. */
const PUTS_PER_STEP = 20;

const TIER_REASON = "builds a release from the repository's history";

export const upgrade: Case = {
  name: "upgrade",
  about: "a self-managing cluster of 0.1.0 with a backup upgrades member by member under load, and goes back",
  release: TIER_REASON,
  run: (context) => upgradeFrom(context, [join(builtCheckoutOf("e9063c1a"), "dist", "keelson")]),
};

export const upgradeFromSecondRelease: Case = {
  name: "upgrade_0_2",
  about: "the same from 0.2.0",
  release: TIER_REASON,
  run: (context) => upgradeFrom(context, [join(builtCheckoutOf("39dba083"), "dist", "keelson")]),
};

export const upgradeFromThirdRelease: Case = {
  name: "upgrade_0_3",
  about: "the same from 0.3.0",
  nightly: TIER_REASON,
  run: (context) => upgradeFrom(context, [join(builtCheckoutOf("0a9b5ff9"), "dist", "keelson")]),
};

async function upgradeFrom(context: Context, released: string[]): Promise<string> {
  const trio = new Trio(context);
  const from = `file://${join(context.directory, "store")}`;
  const flags = ["--backup-to", from, "--backup-interval", "500ms"];
  mkdirSync(join(context.directory, "store"));
  for (const n of ALL) trio.startPiloted(n, flags, released);
  const founders = await trio.voters("m0,m1,m2");

  const acknowledged: string[][] = ALL.map(() => []);
  let isOver = false;
  const writers = ALL.map(async (n) => {
    for (let count = 0; !isOver; count++, await delay(PUT_PAUSE_MS)) {
      const key = `load/${n}/${count}`;
      const request = { method: "POST", body: JSON.stringify({ key: btoa(key) }), signal: AbortSignal.timeout(5000) };
      const isStored = await fetch(`http://${trio.endpoint(n)}/v3/kv/put`, request).then(({ ok }) => ok, () => false);
      if (isStored) acknowledged[n].push(key);
    }
  });
  const allServe = async (): Promise<void> => {
    const before = acknowledged.map(({ length }) => length);
    await until(() => ALL.every((n) => acknowledged[n].length > before[n] + PUTS_PER_STEP), "every member serves");
  };
  const restart = async (n: number, command?: string[]): Promise<void> => {
    await trio.stop(n, "SIGTERM");
    trio.startPiloted(n, flags, command);
    await allServe();
  };
  try {
    await allServe();
    await restart(0);
    await restart(0, released);
    for (const n of [0, 1]) await restart(n);
    assert.deepEqual(await trio.voters("m0,m1,m2"), founders);
    // A mixed cluster still heals.
    await trio.stop(1, "SIGKILL");
    rmSync(trio.directory(1), { recursive: true });
    trio.startPiloted(1, flags);
    await trio.voters("m0,m1,m2", founders.m1);
    await restart(2);
    for (const n of ALL) await restart(n, released);
    for (const n of ALL) await restart(n);
  } finally {
    isOver = true;
    await Promise.all(writers);
  }

  const assertComplete = async (n: number): Promise<void> => {
    await until(async () => (await trio.etcdctl(n, "get", "load/")).code === 0, `m${n} serves`);
    const stored = new Set((await trio.etcdctl(n, "get", "load/", "--prefix", "--keys-only")).stdout.split("\n"));
    assert.deepEqual(acknowledged.flat().filter((key) => !stored.has(key)), []);
  };
  for (const n of ALL) {
    await assertComplete(n);
    assert.doesNotMatch(readFileSync(`${trio.directory(n)}.log`, "utf8"), /conflict: /);
  }
  for (const n of ALL) await trio.stop(n, "SIGTERM");
  const { code, stdout } = await trio.keelson("backup", "verify", "--from", from);
  assert.equal(code, 0, stdout);
  await executeOrThrow(released[0], ["backup", "verify", "--from", from]);

  for (const n of ALL) trio.startStatic(n, [programPath("server")]);
  for (const n of ALL) await assertComplete(n);

  // The backup, which both releases have written, restores all members.
  for (const n of ALL) await trio.stop(n, "SIGKILL");
  for (const n of ALL) rmSync(trio.directory(n), { recursive: true });
  for (const n of ALL) trio.startPiloted(n, [...flags, "--restore-if-empty"]);
  for (const n of ALL) await assertComplete(n);
  return `${acknowledged.flat().length} acknowledged puts`;
}

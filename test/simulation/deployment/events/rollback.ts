/** docs/rollback.md: an application's mistake is rolled back, while another client may write and the command may be killed. */

import { latin1, utf8 } from "../../../../src/base/bytes.ts";
import { KV, type RangeResponse } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { CommandResult, Process } from "../../os/mod.ts";
import { prefixRange } from "../clients.ts";
import { isOutputExplained, mayInterrupt } from "../errors.ts";
import type { Site } from "../site.ts";
import { APP_PREFIX } from "../tenants.ts";
import type { Scene } from "./event.ts";

/** The values of the application's keys. In a change, undefined deletes the key. */
type State = ReadonlyMap<string, string | undefined>;

const KEYS = Array.from({ length: 20 }, (_, i) => `${APP_PREFIX}${i}`);
/** A command that has not ended by then hangs. */
const COMMAND_MS = 30_000;

/** Whatever stops a rollback, its plan file leads to the wanted state or back to the one before. Concurrent writes win. */
export async function rollBack(scene: Scene): Promise<void> {
  const { site, random } = scene;
  const { episode, setup } = site;
  if (episode.hadRollback) return;
  episode.hadRollback = true;
  const anyValue = () => random.chance(0.4) ? undefined : `${random.within(1, 9)}`.repeat(random.within(1, 1500));
  const good = await write(scene, new Map(KEYS.map((key) => [key, anyValue()])));
  const mistake = good && await write(scene, new Map(KEYS.map((key) => [key, anyValue()])));
  if (good === undefined || mistake === undefined) return;
  const wanted = good.after;
  const mistaken = mistake.after;
  const planned = KEYS.filter((key) => wanted.get(key) !== mistaken.get(key));
  // Nothing tells its delete from the plan's own, so it deletes only keys that both states have.
  const rivalValue = (key: string) => wanted.has(key) && mistaken.has(key) && random.chance(0.4) ? undefined : "rival";
  const share = random.pick([0, 0.2, 0.5]);
  const rival: State = new Map(KEYS.filter(() => random.chance(share)).map((key) => [key, rivalValue(key)]));
  const plan = `/tmp/${site.nowMs.toFixed(0)}.plan`;
  const target = ["--prefix", APP_PREFIX, "--to-revision", `${good.revision}`, "--plan-file", plan, "--yes"];
  let rivalWrite: ReturnType<typeof write> | undefined;
  let killMs = COMMAND_MS;
  const result = await site.run(["rollback", ...target, ...site.endpoints], site.laptop, (process) => {
    killMs = random.pick([COMMAND_MS, COMMAND_MS, random.between(20, 120)]);
    site.lab.time.after(killMs, () => process.signal("SIGKILL"));
    rivalWrite = writeAfterPreview(scene, process, rival);
  });
  // A command that exits with 0 is checked whatever it has printed.
  const { code, stdout, stderr } = result;
  const isFinished = code === 0 || (code !== undefined && stdout.includes("Finished in"));
  site.coverage.count(`rollback: ${code === undefined ? "killed" : `exit code ${code}`}`);
  const hangs = code === undefined && killMs === COMMAND_MS;
  if (hangs && !mayInterrupt(site)) site.fail("command", "a rollback does not end in a calm cluster");
  if (code !== undefined && !isFinished && !isOutputExplained(site, stderr)) {
    site.fail("command", `a rollback fails: ${stderr}`);
  }
  const found = (await rivalWrite)?.before;
  if (found === undefined) return;
  const overtaken = planned.filter((key) => rival.has(key) && found.get(key) === mistaken.get(key));
  /** The rival's values stay, but for the keys in `overwritten`. */
  const expect = async (what: string, state: State, overwritten: readonly string[] = []): Promise<void> => {
    const range = await site.call(site.machines[0], KV.range, prefixRange(APP_PREFIX));
    if (range instanceof EtcdError) return site.fail("refused", `a read fails in a whole cluster: ${range.message}`);
    const now = stateOf(range);
    const wrong = KEYS.find((key) =>
      now.get(key) !== (rival.has(key) && !overwritten.includes(key) ? rival : state).get(key)
    );
    if (wrong !== undefined) site.fail("command", `${what} left ${wrong} as "${now.get(wrong)?.slice(0, 9)}"`);
  };
  episode.afterwards.push(async () => {
    if (site.excuses("operator")) return;
    if (isFinished) {
      await expect("a rollback", wanted);
      checkConflicts(site, result, overtaken, [...rival.keys()]);
    }
    if (!`${stdout}${stderr}`.includes(plan)) return await expect("a rollback that printed no plan", mistaken);
    const isUndone = code === 0 || random.chance(0.5);
    // Without the history, --continue leaves the keys alone that may have been deleted.
    const overwrites = random.chance(0.4) || (!isUndone && (setup.hasCompactor || setup.bulk !== undefined));
    const flags = [isUndone ? "--undo" : "--continue", plan, "--yes", ...overwrites ? ["--overwrite"] : []];
    const next = await site.run(["rollback", ...flags, ...site.endpoints]);
    checkConflicts(site, next, [], overwrites ? [] : [...rival.keys()]);
    await expect(`rollback ${flags.join(" ")}`, isUndone ? mistaken : wanted, overwrites ? planned : []);
  });
}

/** The command may be held up meanwhile, as it is by an operator who reads the preview. */
async function writeAfterPreview(scene: Scene, process: Process, change: State): ReturnType<typeof write> {
  const { site, random } = scene;
  const hasPreview = (): boolean => process.stdout.text.includes(" to create, ");
  await site.until(COMMAND_MS, 2, () => Promise.resolve(hasPreview() || process.exit !== undefined));
  if (change.size > 0 && random.chance(0.7)) process.time.pauseUntil(site.nowMs + 100);
  return await write(scene, change);
}

/** A command lists all of `overtaken` and nothing but `written`, and fails exactly if it lists a key. */
function checkConflicts(site: Site, result: CommandResult, overtaken: string[], written: string[]): void {
  const listed = [...result.stdout.matchAll(/^Conflict: (\S+)/gm)].map(([, key]) => key);
  const isRight = overtaken.every((key) => listed.includes(key)) && listed.every((key) => written.includes(key));
  if (listed.length > 0) site.coverage.count("rollbacks that left a concurrent write alone");
  if (isRight && result.code === Number(listed.length > 0)) return;
  site.fail("command", `a rollback exits with ${result.code}, and lists [${listed}] of [${written}]: ${result.stderr}`);
}

/** One transaction. Undefined if its outcome is not known, or it failed. */
async function write(
  { site, machine }: Scene,
  change: State,
): Promise<{ before: State; after: State; revision: bigint } | undefined> {
  const read = { request_range: prefixRange(APP_PREFIX) };
  const writes = [...change].map(([name, value]) => {
    const key = utf8(name);
    return value === undefined ? { request_delete_range: { key } } : { request_put: { key, value: utf8(value) } };
  });
  const response = await site.call(machine, KV.txn, { success: [read, ...writes, read] });
  if (response instanceof EtcdError) return undefined;
  const [before, after] = [0, -1].map((at) => stateOf(response.responses.at(at)!.response_range!));
  return { before, after, revision: response.header!.revision };
}

function stateOf({ kvs }: RangeResponse): State {
  return new Map(kvs.map(({ key, value }) => [latin1(key), latin1(value)]));
}

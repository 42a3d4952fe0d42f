/** Copies of a running archive: in every order of its folders, interrupted, and with objects removed. */

import { expect, test } from "bun:test";
import { caveatsOf, type Finding, stateAt, type Target, verifyRecording } from "../../src/backup/mod.ts";
import { BackupError } from "../../src/backup/error.ts";
import { numberOf, parseChunkName } from "../../src/backup/names.ts";
import { FaultyObjects } from "./faulty_objects.ts";
import { BackupWorld, describeState } from "./support.ts";

const FOLDERS = ["/base/", "/log/", "/entries/", "timelines/"];
const TOLERANCES = [undefined, "hole"] as const;

function ordersOf<Item>(items: readonly Item[]): Item[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, at) => ordersOf(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}

/** Runs `read` while the world's object store is replaced by one with these `contents`. */
async function withCopy<Result>(
  world: BackupWorld,
  contents: Iterable<[string, Uint8Array]>,
  read: () => Promise<Result>,
): Promise<Result> {
  const live = world.objects;
  world.objects = new FaultyObjects(world.random);
  for (const entry of contents) world.objects.contents.set(...entry);
  return await read().finally(() => world.objects = live);
}

/** Returns what a restore gives, or undefined if it refuses. The state must be the cluster's at the time it names. */
async function restore(world: BackupWorld, target: Target) {
  try {
    const found = await world.server.clock.run(stateAt(await world.recordings(), target, world.loadParts));
    const { state, ms, ending } = found;
    expect(describeState(state)).toBe(world.textAt(state.index));
    const moment = world.moments.findLast(({ index }) => index <= state.index)!;
    // The cluster had this state at the named time, to within the archiver's polling interval of a second.
    expect(ms).toBeGreaterThanOrEqual(moment.periods[0].fromMs);
    expect(world.moments.find(({ index }) => index > state.index)?.ms ?? Infinity).toBeGreaterThanOrEqual(ms - 1100);
    await state.close();
    return { index: state.index, ending: ending!, caveats: caveatsOf(found), hasSkipped: found.skippedIds!.length > 0 };
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    return undefined;
  }
}

async function verify(world: BackupWorld): Promise<Finding[]> {
  const findings: Finding[] = [];
  const recordings = await world.recordings().catch((error) =>
    error instanceof BackupError ? [] : Promise.reject(error)
  );
  for (const recording of recordings) {
    await world.server.clock.run(verifyRecording(recording, world.loadParts, (finding) => findings.push(finding)));
  }
  return recordings.length > 0 ? findings : [{ kind: "problem", text: "there is no backup" }];
}

/** Checks the world's object store, and returns the kind of its ending, or "refused" if nothing can be restored. */
async function judge(world: BackupWorld): Promise<string> {
  const results = [];
  for (const tolerates of TOLERANCES) results.push(await restore(world, { kind: "newest", tolerates }));
  const [whole, readable] = results;
  const findings = await verify(world);
  const textsOf = (wanted: string) => findings.filter(({ kind }) => kind === wanted).map(({ text }) => text).join("\n");
  if (readable === undefined) expect(textsOf("problem")).not.toBe("");
  if (whole === undefined) expect(textsOf("problem") + textsOf("early")).not.toBe("");
  if (readable === undefined) {
    expect(results).toEqual([undefined, undefined]);
    return "refused";
  }
  const { kind } = readable.ending;
  const newest = (await world.recordings()).at(-1)!;
  // Only the most tolerant target falls back from a timeline without a readable base to the one before it.
  if (readable.hasSkipped) {
    expect(readable.caveats.join()).toContain("has no readable base");
    expect(whole?.index ?? readable.index).toBe(readable.index);
    return "skipped";
  }
  expect(whole).toEqual(kind === "whole" ? readable : undefined);
  expect(readable.caveats.length).toBe(kind === "whole" ? 0 : 1);
  const [cause = ""] = readable.caveats.map((text) => text.split(": ")[0]);
  expect(textsOf(kind === "early" ? "early" : "problem")).toContain(cause);

  // This oracle reads only names: a backup is whole unless an object mentions a later entry or timeline.
  const names = world.names(`${newest.timeline.name.folder}/`);
  const later = names.filter((name) =>
    (parseChunkName(name, 0)?.last ?? (name.includes("/entries/") ? numberOf(name) ?? 0 : 0)) > readable.index
  );
  const pointers = world.names("timelines/").map((name) => new TextDecoder().decode(world.objects.contents.get(name)));
  const lacksTimeline = pointers.some((text) => JSON.parse(text).name.split("/")[0] > newest.timeline.name.folder);
  if (later.length > 0 || lacksTimeline) expect(kind).not.toBe("whole");
  else if (kind !== "whole") expect(names.some((name) => /-alive-|\/entries\/|base\.json/.test(name))).toBe(true);
  return kind;
}

test.each([1, 2, 3])("a copy restores a true state or is refused, and verify agrees (seed %d)", async (seed) => {
  const seen = new Set<string>();
  for (const [number, order] of ordersOf(FOLDERS).entries()) {
    const world = await BackupWorld.start(100 * seed + number, { baseIntervalMs: 15_000, intervalMs: 2000 });
    const { random, objects } = world;
    const copy = new Map<string, Uint8Array>();
    await world.pass(4 + random.below(14), 1);
    // Damage makes the archiver begin a second timeline, during the copy or before it.
    const damaged = random.chance(0.4) ? world.names(".zst").at(-1)! : "";
    const intact = objects.contents.get(damaged);
    objects.contents.delete(damaged);
    await world.pass(random.below(12), 1);
    copy.set("archive.json", objects.contents.get("archive.json")!);
    for (const folder of order) {
      const names = [...world.names(folder), ...intact && folder === "/base/" ? [damaged] : []];
      for (const name of names) copy.set(name, objects.contents.get(name) ?? intact!);
      await world.pass(random.below(6), 1);
    }
    const all = [...copy];
    const without = (count: number) => {
      const removed = Array.from({ length: count }, () => random.below(all.length));
      return all.filter((_, at) => !removed.includes(at));
    };
    // An uninterrupted copy needs no flag, unless a timeline began meanwhile.
    const plain = await withCopy(world, all, () => judge(world));
    if (intact === undefined) expect(["whole", "early"]).toContain(plain);
    if (intact === undefined && order.indexOf("/entries/") < order.indexOf("/log/")) expect(plain).toBe("whole");
    seen.add(plain);
    for (const contents of [all.slice(0, random.below(all.length)), without(1), without(2), without(2)]) {
      seen.add(await withCopy(world, contents, () => judge(world)));
    }
    await world.server.stop();
  }
  expect([...seen]).toEqual(expect.arrayContaining(["early", "hole", "refused", "whole"]));
}, 120_000);

test("requests and listed names grow linearly, whatever is missing or unlisted", async () => {
  const world = await BackupWorld.start(4, { intervalMs: 1, baseIntervalMs: 1e9 });
  await world.pass(200, 1);
  const all = [...world.objects.contents];
  const chunks = world.names(".log");
  expect(chunks.length).toBeGreaterThan(90);
  const halves = [chunks.slice(chunks.length / 2), chunks.filter((_, at) => at % 2 === 1)];
  for (const [half, isRemoved] of halves.flatMap((half) => [[half, true], [half, false]] as const)) {
    await withCopy(world, all.filter(([name]) => !(isRemoved && half.includes(name))), async () => {
      world.objects.isUnlisted = (name) => half.includes(name);
      await world.recordings();
      expect(world.objects.requestCount).toBeLessThan(isRemoved ? 30 : 3 * chunks.length);
      expect(world.objects.listedCount).toBeLessThan(2 * all.length);
    });
  }
  await world.server.stop();
}, 60_000);

/** Archives of format 1, made here by rewriting one of format 2. test/compatibility has one that a release wrote. */
import { expect, test } from "bun:test";
import { decodeChunk, decodeManifest, encodeJson } from "../../src/backup/format.ts";
import { caveatsOf, stateAt, verifyRecording } from "../../src/backup/mod.ts";
import { indexText } from "../../src/backup/names.ts";
import { concatBytes } from "../../src/base/bytes.ts";
import { restoreSnapshot, save } from "./disasters.ts";
import { BackupWorld, TOOLS } from "./support.ts";

/** Moves all timelines into one folder, as format 1 had them. `keeps` selects the objects by their old names. */
async function toFormat1({ objects: { contents } }: BackupWorld, keeps = (_name: string) => true): Promise<void> {
  const old = new Map(contents);
  contents.clear();
  contents.set("archive.json", encodeJson({ format: 1 }));
  for (const [name, data] of [...old].filter(([name]) => keeps(name))) {
    const [cluster] = name.split("-");
    if (name.endsWith(".log")) {
      const { first, last, previousTerm, lastTerm, size, sha256, notes } = (await decodeChunk(TOOLS, name, data)).head;
      const head = encodeJson({ format: 1, cluster, first, last, previousTerm, lastTerm, size, sha256, notes });
      const records = data.subarray(data.indexOf(0x0a) + 1);
      contents.set(`${cluster}/log/${indexText(first)}-${indexText(last)}.log`, concatBytes([head, records]));
    } else if (name.endsWith("base.json")) {
      const { name: _, link: _link, current: _current, origin: _origin, ...base } = decodeManifest(
        TOOLS.crypto,
        name,
        data,
      );
      const folder = `${cluster}/base/${indexText(base.index)}`;
      const pieces = base.pieces.map((piece) => ({ ...piece, name: `${folder}/${piece.sha256.slice(0, 16)}.zst` }));
      for (const [i, piece] of pieces.entries()) contents.set(piece.name, old.get(base.pieces[i].name)!);
      contents.set(`${folder}/base.json`, encodeJson({ format: 1, cluster, ...base, pieces }));
    }
  }
}

async function problemsOf(world: BackupWorld): Promise<string> {
  const problems: string[] = [];
  for (const recording of await world.recordings()) {
    await world.server.clock.run(verifyRecording(recording, world.loadParts, ({ kind, text }) => {
      if (kind === "problem") problems.push(text);
    }));
  }
  return problems.join("\n");
}

test("an archive of format 1 verifies and restores, and the backup continues next to it until it expires", async () => {
  const world = await BackupWorld.start(1, { baseIntervalMs: 8000 });
  await world.pass(12, 2);
  const idle = world.moments.at(-1)!;
  await world.pass(6);
  await world.pass(3, 2);
  await world.archive(true);
  await toFormat1(world);
  const last = world.moments.at(-1)!;
  await world.expectNewest();
  expect(await problemsOf(world)).toBe("");

  const before = new Map(world.objects.contents);
  world.archiver = world.makeArchiver({ baseIntervalMs: 8000, retentionMs: 20_000 });
  await world.pass(1);
  await world.pass(5, 2);
  await world.archive(true);
  for (const [name, data] of before) expect(world.objects.contents.get(name)).toEqual(data);
  await world.expectNewest();
  expect((await world.restore({ kind: "revision", revision: last.revision })).revision).toBe(last.revision);
  const target = { kind: "time", ms: Math.floor(idle.ms + 4000) } as const;
  const replayed = await world.server.clock.run(stateAt(await world.recordings(), target, world.loadParts));
  expect(replayed.state.revision).toBe(idle.revision);
  expect(caveatsOf(replayed).join()).toContain("does not record pauses");

  await world.pass(30);
  expect((await world.recordings()).map(({ timeline }) => timeline.isFormat1)).toEqual([false]);
  await world.server.stop();
});

/** Restores a snapshot under the old ID, and lets the new history get `writes` ahead before it is backed up. */
async function twoHistories(writes: number) {
  const world = await BackupWorld.start(2, { intervalMs: 1000 });
  await world.pass(3, 5);
  const saved = await save(world);
  await world.pass(8, 5);
  await world.archive(true);
  const oldEnd = world.moments.at(-1)!;
  await restoreSnapshot(world, saved);
  await world.adopt();
  await world.writeMany(writes);
  await world.server.clock.advance(5000);
  await world.pass(1);
  return { world, oldEnd, newBase: world.moments.at(-1)! };
}

test.each([0, 12, 40])(
  "the base of a restored cluster, %d writes later, never gets the old cluster's log",
  async (writes) => {
    const { world, oldEnd, newBase } = await twoHistories(writes);
    await toFormat1(world);
    await expect(world.restore({ kind: "newest" })).rejects.toThrow("holds two incarnations");
    expect(await problemsOf(world)).toContain("two incarnations");
    expect((await world.restore({ kind: "newest" }, 0)).text).toBe(oldEnd.text);
    expect((await world.restore({ kind: "newest" }, 1)).text).toBe(newBase.text);
    await world.server.stop();
  },
);

test("a log that leads to other revisions than its archiver noted is refused", async () => {
  const world = await BackupWorld.start(3, { intervalMs: 1000 });
  await world.pass(12, 3);
  await toFormat1(world);
  for (const name of world.names(".log").slice(3)) {
    const data = world.objects.contents.get(name)!;
    const end = data.indexOf(0x0a) + 1;
    const head = JSON.parse(new TextDecoder().decode(data.subarray(0, end)));
    for (const note of head.notes) note[1] += 20;
    world.objects.contents.set(name, concatBytes([encodeJson(head), data.subarray(end)]));
  }
  await expect(world.restore({ kind: "newest" })).rejects.toThrow("the WAL does not lead to the revision");
  await world.server.stop();
});

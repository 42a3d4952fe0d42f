/** Rotations of an archive's key, with archivers whose key files the tests edit. */
import { expect, test } from "bun:test";
import { Archive, type Archiver, readRecordings, stateAt, verifyKeys, verifyRecording } from "../../src/backup/mod.ts";
import { utf8Text } from "../../src/base/bytes.ts";
import { SealedObjects } from "../../src/io/stores/mod.ts";
import { recreate } from "./disasters.ts";
import { BackupWorld, describeState, TOOLS } from "./support.ts";

const [OLD, NEW, THIRD] = ["a", "b", "c"].map((digit) => digit.repeat(64));
/** The archivers check the archive every 6 s, and a rotation takes three checks. */
const ROTATION_SECONDS = 26;

/** The archiver of one member, and its key file. An Error stands for a file that cannot be used. */
interface Machine {
  file: string[] | Error;
  archiver: Archiver;
}

class Cluster {
  readonly world: BackupWorld;
  readonly machines: Machine[] = [];
  /** The IDs of the other members. A follower's archiver reads no WAL, and reports its position plus one as its ID. */
  followerIds: string[] = [];
  leader = 0;

  private constructor(world: BackupWorld) {
    this.world = world;
  }

  /** Returns a cluster whose archive has several bases, by default all with the old key. */
  static async start(seed = 1, file = [OLD]): Promise<Cluster> {
    const cluster = new Cluster(await BackupWorld.start(seed, { intervalMs: 1000, baseIntervalMs: 5000 }));
    cluster.boot(0, file);
    await cluster.pass(8);
    return cluster;
  }

  /** Starts an archiver without the memory of the last one, as after kill -9. */
  boot(position: number, file: string[]): void {
    const source = this.world.source(() => position === this.leader);
    const status = async (waitMs: number) => {
      const own = await source.status(waitMs);
      const members = { peerUrls: [], memberIds: [own.memberId.toString(16), ...this.followerIds] };
      const memberNames = { 2: "second", 3: "" };
      return { ...own, memberId: own.isLeader ? own.memberId : BigInt(position + 1), members, memberNames };
    };
    const machine: Machine = {
      file,
      archiver: this.world.makeArchiver({
        objects: new SealedObjects(this.world.objects, file),
        readKeys: () => machine.file instanceof Error ? Promise.reject(machine.file) : Promise.resolve(machine.file),
        source: { ...source, status },
        workDirectory: position === 0 ? "data/backup" : `data/backup${position}`,
        baseIntervalMs: this.machines.length === 0 ? 5000 : 1e9,
      }),
    };
    this.machines[position] = machine;
  }

  /** Each second has a write, and a round of every archiver. */
  async pass(seconds: number, until = (): boolean => false): Promise<void> {
    for (let second = 0; second < seconds && !until(); second++) {
      await this.world.write();
      await this.world.server.clock.advance(1000);
      for (const { archiver } of this.machines) {
        this.world.archiver = archiver;
        await this.world.archive();
      }
    }
  }

  warning(position = 0): string | undefined {
    return this.machines[position].archiver.statistics.keyWarning?.text;
  }

  async open(...keys: string[]): Promise<Archive> {
    const archive = new Archive({ ...TOOLS, objects: new SealedObjects(this.world.objects, keys) });
    await archive.open();
    return archive;
  }

  async usage(...keys: string[]): Promise<string[]> {
    return (await verifyKeys(await this.open(...keys))).map(({ text }) => text.replace(/^key \w+ \(.*?\) /, ""));
  }

  /** The names of the objects that `key` decrypts, except those that have no content. */
  async namesWith(key: string): Promise<string[]> {
    const sealed = new SealedObjects(this.world.objects, [key]);
    const names = this.world.names("").filter((name) => !/^keys\/|\/verified\//.test(name));
    return (await Promise.all(names.map((name) => sealed.read(name).then(() => [name], () => [])))).flat();
  }

  async root(key: string): Promise<unknown> {
    return JSON.parse(utf8Text((await new SealedObjects(this.world.objects, [key]).read("archive.json"))!));
  }

  /** Expects that `keys` verify the whole archive, and restore its newest state and a time before any rotation. */
  async expectWhole(...keys: string[]): Promise<void> {
    const { world } = this;
    world.archiver = this.machines[this.leader].archiver;
    await world.archive(true);
    const recordings = await readRecordings(await this.open(...keys));
    expect(recordings.length).toBe(1);
    const faults: string[] = [];
    const onFinding = ({ kind, text }: { kind: string; text: string }) => kind === "ok" || faults.push(text);
    await world.server.clock.run(verifyRecording(recordings[0], world.loadParts, onFinding));
    expect(faults).toEqual([]);
    const early = world.moments[4];
    const targets = [[{ kind: "time", ms: early.ms + 999 }, [world.moments[3], early]], [{ kind: "newest" }, [
      world.moments.at(-1)!,
    ]]] as const;
    for (const [target, moments] of targets) {
      const { state } = await world.server.clock.run(stateAt(recordings, target, world.loadParts));
      expect(moments.map(({ text }) => text)).toContain(describeState(state));
      await state.close();
    }
  }

  async expectRotated(key = NEW): Promise<void> {
    expect(await this.root(key)).toEqual({ format: 2 });
    expect(await this.namesWith(OLD)).toEqual([]);
    await this.expectWhole(key);
    expect(this.warning(this.leader)).toBeUndefined();
  }

  /** Adds the new key to the only member's file, and returns once it is current, before any object is sealed again. */
  async beginRotation(): Promise<void> {
    this.machines[0].file = [OLD, NEW];
    await this.pass(2);
    expect(await this.root(NEW)).toEqual({ format: 3, earlierKeys: [OLD] });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.world.server.stop();
  }
}

test("an archive that was never rotated has only the objects and the format of release 0.11.0, and heads", async () => {
  await using cluster = await Cluster.start();
  expect([await cluster.root(OLD), cluster.world.names("keys/"), await cluster.usage(OLD)]).toEqual([
    { format: 2 },
    [],
    [],
  ]);
});

test("a new archive begins with the last key of the file, also in a store without overwrites", async () => {
  await using cluster = await Cluster.start(1, [OLD, NEW]);
  cluster.world.objects.isLocked = true;
  await cluster.pass(8);
  expect([await cluster.namesWith(OLD), cluster.world.names("keys/"), cluster.warning()]).toEqual([[], [], undefined]);
  await cluster.expectWhole(NEW);
});

test("no object has the new key until every member has it, and then all get it", async () => {
  await using cluster = await Cluster.start();
  cluster.followerIds = ["2", "3"];
  cluster.boot(1, [OLD]);
  cluster.machines[0].file = [OLD, NEW];
  await cluster.pass(8);
  expect(cluster.warning()).toMatch(/waits to rotate .* these members lack: second, 3$/);
  expect((await cluster.usage(OLD, NEW))[1]).toContain("begins once the archivers of all members have it");
  // One member takes the key back before the last one gets it.
  cluster.machines[1].file = [OLD, NEW];
  await cluster.pass(8);
  cluster.machines[1].file = [OLD];
  cluster.boot(2, [OLD, NEW]);
  await cluster.pass(8);
  expect(cluster.warning()).toMatch(/lack: second$/);
  expect(await cluster.namesWith(NEW)).toEqual([]);

  cluster.machines[1].file = [OLD, NEW];
  await cluster.pass(8);
  expect((await cluster.usage(OLD, NEW))[0]).toMatch(/^is still in use: .* has \d+ objects left/);
  await cluster.pass(ROTATION_SECONDS);
  expect(await cluster.usage(OLD, NEW)).toEqual(["is no longer needed", "is the current key"]);
  expect(cluster.world.names("keys/members/")).toEqual([]);
  await cluster.expectRotated();
  expect(cluster.world.failures).toEqual([]);
});

test("the next leader's archiver finishes a rotation, also with only the new key", async () => {
  await using cluster = await Cluster.start();
  await cluster.beginRotation();
  cluster.boot(0, [NEW]);
  await cluster.expectWhole(NEW);
  cluster.boot(1, [NEW]);
  cluster.leader = 1;
  await cluster.pass(ROTATION_SECONDS + 6);
  await cluster.expectRotated();
});

test("a crash at any request of a rotation loses nothing, and the next archiver finishes it", async () => {
  await using cluster = await Cluster.start();
  const { world } = cluster;
  // A crash leaves the archive as it is between two requests. The member is idle, so each such state fits its WAL.
  await world.archive(true);
  const states = [new Map(world.objects.contents)];
  world.objects.delay = () => {
    const last = states.at(-1)!;
    const { contents } = world.objects;
    const isSame = last.size === contents.size && [...contents].every(([name, data]) => last.get(name) === data);
    if (!isSame) states.push(new Map(contents));
    return Promise.resolve();
  };
  const idle = async (file: string[]) => {
    cluster.boot(0, file);
    world.archiver = cluster.machines[0].archiver;
    await world.pass(ROTATION_SECONDS);
  };
  await idle([OLD, NEW]);
  world.objects.delay = undefined;
  expect(states.length).toBeGreaterThan(20);
  for (const state of states) {
    world.objects.contents.clear();
    for (const [name, data] of state) world.objects.contents.set(name, data);
    const current = (await cluster.namesWith(NEW)).includes("archive.json") ? NEW : OLD;
    const recordings = await readRecordings(await cluster.open(current));
    expect(await world.server.clock.run(verifyRecording(recordings[0], world.loadParts, () => {}))).toBe(true);
    await idle(current === NEW ? [NEW] : [OLD, NEW]);
    await cluster.expectRotated();
  }
  expect(world.failures).toEqual([]);
});

test.each([1, 2, 3])("a rotation outlasts failed requests and lost responses (seed %d)", async (seed) => {
  await using cluster = await Cluster.start(seed);
  cluster.machines[0].file = [OLD, NEW];
  cluster.world.objects.failureRate = 0.03;
  await cluster.pass(60);
  cluster.world.objects.failureRate = 0;
  await cluster.pass(ROTATION_SECONDS + 6);
  await cluster.expectRotated();
});

test("a key file that is half saved, or has lost the current key, changes nothing for a running archiver", async () => {
  await using cluster = await Cluster.start();
  cluster.machines[0].file = new Error("line 2 is not a key");
  await cluster.pass(8);
  expect(cluster.warning()).toBe("cannot use its --backup-key-file: line 2 is not a key");
  cluster.machines[0].file = [NEW];
  await cluster.pass(8);
  expect(cluster.warning()).toContain("it lacks the backup's current key");
  expect([await cluster.namesWith(NEW), cluster.world.failures]).toEqual([[], []]);
  await cluster.expectWhole(OLD);

  cluster.boot(0, [NEW]);
  const before = new Map(cluster.world.objects.contents);
  await cluster.pass(1);
  expect(cluster.world.failures).toEqual([expect.stringContaining("keep the old one in the file")]);
  expect(cluster.world.objects.contents).toEqual(before);
  cluster.machines[0].file = [OLD, NEW];
  await cluster.pass(ROTATION_SECONDS);
  await cluster.expectRotated();
});

test("the old key alone opens nothing once a rotation has begun, although it decrypts manifests", async () => {
  await using cluster = await Cluster.start();
  await cluster.beginRotation();
  const refusal = /its key was rotated to key \w{8}, which the key file lacks/;
  await expect(cluster.open(OLD)).rejects.toThrow(refusal);
  cluster.boot(0, [OLD]);
  const before = new Map(cluster.world.objects.contents);
  await cluster.pass(2);
  await cluster.world.archive(true);
  expect(cluster.world.failures).toEqual(Array(3).fill(expect.stringMatching(refusal)));
  expect([cluster.warning(), cluster.world.objects.contents]).toEqual([expect.stringMatching(refusal), before]);
});

test("a rotation never returns to a replaced key, and may follow one that has not finished", async () => {
  await using cluster = await Cluster.start();
  await cluster.beginRotation();
  cluster.machines[0].file = [NEW, THIRD];
  await cluster.pass(2);
  expect(await cluster.root(THIRD)).toEqual({ format: 3, earlierKeys: [OLD, NEW] });
  await cluster.pass(ROTATION_SECONDS);
  cluster.boot(0, [THIRD, NEW, OLD]);
  await cluster.pass(ROTATION_SECONDS);
  expect(await cluster.usage(THIRD, NEW)).toEqual(["is the current key", "is no longer needed"]);
  await cluster.expectRotated(THIRD);
});

test("a key that is not the last in the file begins no rotation", async () => {
  await using cluster = await Cluster.start();
  cluster.boot(0, [NEW, OLD]);
  await cluster.pass(8);
  expect(await cluster.namesWith(NEW)).toEqual([]);
  expect((await cluster.usage(NEW, OLD))[0]).toContain("only to the last key of the file");
});

test("objects that a listing omits are encrypted again too", async () => {
  await using cluster = await Cluster.start();
  const hidden = cluster.world.names("").filter((name) => /\.zst$|\.log$|\/entries\/\d|^timelines\//.test(name));
  cluster.world.objects.isUnlisted = (name) => hidden.includes(name);
  await cluster.beginRotation();
  await cluster.pass(ROTATION_SECONDS);
  await cluster.expectRotated();
});

test("an object that comes back with the old key is reported, and the next archiver encrypts it again", async () => {
  await using cluster = await Cluster.start();
  const { contents } = cluster.world.objects;
  const [name] = cluster.world.names("head/");
  const data = contents.get(name)!;
  await cluster.beginRotation();
  await cluster.pass(ROTATION_SECONDS);
  contents.set(name, data);
  expect((await cluster.usage(OLD, NEW))[0]).toContain("is still in use, by 1 object.");
  cluster.boot(0, [OLD, NEW]);
  await cluster.pass(ROTATION_SECONDS);
  await cluster.expectRotated();
});

test.each(["lost", "damaged"])("a rotation finishes although archive.json is %s", async (fault) => {
  await using cluster = await Cluster.start();
  await cluster.beginRotation();
  if (fault === "lost") cluster.world.objects.contents.delete("archive.json");
  else cluster.world.objects.contents.set("archive.json", new Uint8Array(40));
  cluster.boot(0, [OLD, NEW]);
  await cluster.pass(ROTATION_SECONDS);
  expect(await cluster.namesWith(OLD)).toEqual([]);
  await cluster.expectWhole(NEW);
});

test("a store that refuses to overwrite objects keeps the old key, and the backup continues", async () => {
  await using cluster = await Cluster.start();
  cluster.world.objects.isLocked = true;
  cluster.machines[0].file = [OLD, NEW];
  await cluster.pass(8);
  expect(cluster.warning()).toBe("cannot rotate the backup's key: 403 AccessDenied");
  expect([await cluster.namesWith(NEW), cluster.world.failures]).toEqual([[], []]);
  await cluster.expectWhole(OLD);
});

test("an object that the store garbles while it is replaced is stored again", async () => {
  await using cluster = await Cluster.start();
  const { objects } = cluster.world;
  const [name] = cluster.world.names(".log");
  const replace = objects.replace.bind(objects);
  objects.replace = (each, data) => replace(each, each === name ? data.subarray(1) : data);
  await cluster.beginRotation();
  await cluster.pass(ROTATION_SECONDS, () => cluster.warning() !== undefined);
  expect(cluster.warning()).toContain(`did not return ${name} as it was written`);
  objects.replace = replace;
  await cluster.pass(ROTATION_SECONDS);
  await cluster.expectRotated();
});

test("only the owner rotates, and it also encrypts the timelines and heads of the cluster that it replaced", async () => {
  await using cluster = await Cluster.start();
  await recreate(cluster.world);
  cluster.boot(0, [OLD, NEW]);
  await cluster.pass(ROTATION_SECONDS);
  expect(cluster.machines[0].archiver.statistics.obstacle?.code).toBe("BACKUP_NOT_OWNED");
  expect(await cluster.namesWith(NEW)).toEqual([]);
  await cluster.world.adopt();
  await cluster.pass(ROTATION_SECONDS);
  expect(await cluster.namesWith(OLD)).toEqual([]);
  const archive = await cluster.open(NEW);
  const [replaced, owned] = await readRecordings(archive);
  expect([replaced.damage, owned.damage]).toEqual([[], []]);
  expect(await archive.heads.read()).toMatchObject({ number: 2, owner: { timeline: owned.name.folder } });
});

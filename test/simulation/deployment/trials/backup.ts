/** docs/backup.md#times and #verify-and-monitor: what a backup restores after each disturbance. */

import { KV, Maintenance } from "../../../../src/client/messages/mod.ts";
import { type Process, startCommand } from "../../os/mod.ts";
import { DATA_DIRECTORY } from "../machine.ts";
import { AMPLE_SIZE } from "../setup.ts";
import { Archive, URL } from "./archive.ts";
import { type Member, putOf, type Rig, times } from "./rig.ts";
import { isLeader } from "./small_members.ts";

/** A restored state may be a second older than its time, and a poll takes a moment. */
const POLL_MS = 1500;
/** More than the 3 s without polls after which the times of changes are unknown. */
const ABSENCE_MS = 4000;
const JUMP_MS = 5000;
const RESTART_MS = 30_000;
const LAST_ROUND_MS = 12_000;
/** The 64 MB of a WAL segment, in a deployment. */
const SEGMENT_SIZE = 64_000;
const HOLD_SEGMENT_COUNT = 10;
const DAMAGE_COUNT = 4;
const ENDS_EARLY = "the backup ends early";

interface Moment {
  readonly what: string;
  /** On the member's clock. */
  readonly wallMs: number;
  /** The writes that its state has. */
  readonly count: number;
  readonly outcome: "restored" | "refused" | "either";
}

export async function disturbedBackup(rig: Rig): Promise<void> {
  const archive = new Archive(rig);
  await archive.start({
    ...{ "backup-interval": "1s", "backup-hold-bytes": HOLD_SEGMENT_COUNT * SEGMENT_SIZE },
    ...{ "max-wals": 1, "snapshot-count": 4, "snapshot-catchup-entries": 2 },
  });
  await new Disturbances(rig, archive).run();
}

/** A member that gets SIGTERM first stores what it has acknowledged, also if no other archiver is left to do that. */
export async function lastWrites(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const archive = new Archive(rig);
  await archive.start({ "backup-interval": "5s" }, times(random.pick([1, 3]), () => ({})));
  const member = random.pick(rig.members);
  const outageMs = random.pick([0, 0, 700, Infinity]);
  site.tell(() => `the object store fails for ${outageMs} ms`);
  if (random.chance(0.5)) await site.sleep(random.between(0, 2 * POLL_MS));
  for (let count = random.within(1, 4); count > 0; count--) await archive.write(random.pick([10, 20_000]), member);
  const role = await isLeader(rig, member) ? "leader" : "follower";
  for (const other of rig.members) if (other !== member) other.computer.losePower();
  if (outageMs > 0) site.cloud.storeFailureRate = 1;
  if (outageMs < Infinity) void site.sleep(outageMs).then(() => site.cloud.storeFailureRate = 0);
  const startMs = site.nowMs;
  await rig.stop(member, "SIGTERM");
  site.cloud.storeFailureRate = 0;
  rig.checkRange("the time until the member exits", site.nowMs - startMs, 0, 2 * LAST_ROUND_MS);
  if (outageMs === Infinity) return;
  const count = await archive.restore([]);
  rig.check(count === archive.writes.length, `of a ${role}'s ${archive.writes.length} writes, it restores ${count}`);
}

/**
 * A damaged backup restores the exact state, refuses, or warns that it ends early. `verify` notices whatever makes it
 * refuse or warn.
 */
export async function damagedBackup(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const archive = new Archive(rig);
  const { writes } = archive;
  const states: [string[], number][] = [];
  await archive.start({ "backup-interval": "1s" });
  for (let count = random.within(3, 5); count > 0; count--) {
    await site.sleep(POLL_MS);
    const seconds = (rig.members[0].computer.time.wallMs() / 1000 - 0.1).toFixed(3);
    states.push([["--to-time", `@${seconds}`], writes.length]);
    await archive.sync();
    states.push([["--to-revision", `${writes.at(-1)!.revision}`], writes.length]);
  }
  // The last chunk's pointer is stored after it. Until then, nothing shows that the chunk existed.
  await site.sleep(POLL_MS);
  for (let round = 0; round < DAMAGE_COUNT; round++) {
    const url = archive.damagedCopy();
    const { code, stdout } = await site.run(["backup", "verify", "--from", url]);
    const { stderr } = await site.run(["backup", "restore", "--from", url, "--dry-run"]);
    const endsEarly = stderr.includes(ENDS_EARLY);
    rig.check(!endsEarly || stdout.includes(ENDS_EARLY), `a restore ends early, but verify says: ${stdout}`);
    for (const [target, count] of [[[], writes.length] as const, random.pick(states)]) {
      const found = await archive.restore(target, url);
      const isRefused = typeof found === "string";
      site.coverage.count(`restores from a damaged backup: ${isRefused ? "refused" : "exact"}`);
      const isRight = isRefused ? code !== 0 : found === count;
      rig.check(isRight, `[${target}] has ${count} writes; the restore gives ${found}`);
    }
  }
}

/**
 * docs/backup.md#timelines: a member goes back in time, and writes less or more than it has lost before its archiver
 * reaches the backup. The two histories are never mixed.
 */
export async function revertedMember(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const archive = new Archive(rig);
  const { writes } = archive;
  await archive.start({ "backup-interval": "1s" });
  const [member] = rig.members;
  const volume = member.computer.snapshot();
  const keptCount = writes.length;
  for (let count = random.within(1, 2); count > 0; count--) await archive.sync();
  // The same term on both sides leaves only the entries themselves to tell them apart.
  if (random.chance(0.5)) await rig.restart(member).then(() => archive.sync());
  member.computer.mount(volume);
  const lost = writes.slice();
  writes.length = keptCount;
  site.cloud.storeFailureRate = random.pick([0, 1, 1, 1]);
  rig.relaunch(member);
  await rig.awaitService(member);
  for (let count = random.pick([1, 6, 6, 9]); count > 0; count--) await archive.write();
  site.cloud.storeFailureRate = 0;
  const isReported = async (): Promise<boolean> => {
    const { code, stdout } = await site.run(["status", "--endpoints", `${member.computer.address}:2379`]);
    return code !== 0 && stdout.includes("keelson backup adopt");
  };
  rig.check(await site.until(RESTART_MS, 1000, isReported), "`status` does not report the fork");
  // Until the operator decides, the backup keeps the writes that the member has lost.
  const own = writes.splice(0, Infinity, ...lost);
  const found = await archive.restore([]);
  rig.check(found === lost.length, `of ${lost.length} writes before the revert, a restore gives ${found}`);
  writes.splice(0, Infinity, ...own);
  await archive.adopt();
  rig.checkRange("the timelines", archive.timelineCount, 2, 2);
  const { code, stdout } = await site.run(["backup", "verify", "--from", URL]);
  rig.check(code === 0, `verify fails: ${stdout}`);
}

/** docs/object-stores.md#listings: a restore has every stored write, also of a newer timeline, whatever the store lists. */
export async function faultyListings(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const archive = new Archive(rig);
  const faults = ["short", "stale", "reordered"] as const;
  await archive.start({ "backup-interval": "1s" });
  const [member] = rig.members;
  const volume = member.computer.snapshot();
  const keptCount = archive.writes.length;
  site.cloud.listingFault = random.pick(faults);
  await archive.sync();
  const isReverted = !random.chance(0.5);
  if (!isReverted) await rig.restart(member);
  else {
    archive.writes.length = keptCount;
    rig.relaunchOn(member, volume);
    await rig.awaitService(member);
    await archive.adopt();
  }
  for (let count = random.within(2, 6); count > 0; count--) await archive.sync();
  await rig.stop(member, "SIGTERM");
  for (const fault of faults) {
    site.cloud.listingFault = fault;
    const found = await archive.restore([]);
    const count = archive.writes.length;
    rig.check(found === count, `of ${count} writes, a restore with ${fault} listings gives ${found}`);
  }
  site.cloud.listingFault = undefined;
}

/** `backup run` outlives restarts of its member, which writes more often than the store responds. Recent times stay restorable. */
export async function busySidecar(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const archive = new Archive(rig);
  site.cloud.objects.clear();
  site.cloud.storeDelayMs = random.between(60, 150);
  await rig.start({});
  const [member] = rig.members;
  const { computer } = member;
  const flags = [`--to=${URL}`, `--data-dir=${DATA_DIRECTORY}`, `--endpoints=${computer.address}:2379`];
  startCommand(computer, ["backup", "run", ...flags, "--backup-interval=1s"]);
  await archive.syncTimeline();
  let isBusy = true;
  const load = site.until(10 * RESTART_MS, 50, () => member.admin.call(KV.put, putOf("load", 10)).then(() => !isBusy));
  await rig.restart(member);
  await site.sleep(RESTART_MS / 2);
  const found = await archive.restore(["--to-time", "6s ago"]);
  rig.check(found === archive.writes.length, `after a restart, the restore of a recent time gives ${found}`);
  isBusy = false;
  await load;
  site.cloud.storeDelayMs = 0;
}

class Disturbances {
  readonly #rig: Rig;
  readonly #archive: Archive;
  readonly #member: Member;
  readonly #moments: Moment[] = [];

  constructor(rig: Rig, archive: Archive) {
    this.#rig = rig;
    this.#archive = archive;
    [this.#member] = rig.members;
  }

  async run(): Promise<void> {
    const rig = this.#rig;
    const archive = this.#archive;
    const { random } = rig;
    const events = [
      () => this.#outage(),
      () => this.#idleAbsence(),
      () => this.#busyAbsence(),
      () => this.#clockJump(),
      () => this.#restart(),
    ];
    for (const event of times(3, () => events.splice(random.below(events.length), 1)[0])) {
      await event();
      await archive.sync();
    }
    await this.#note("a calm time", "restored");
    await archive.sync();
    rig.checkRange("the timelines", archive.timelineCount, 1, 1);
    const index = random.below(archive.writes.length);
    const { revision } = archive.writes[index];
    if (random.chance(0.4)) await this.#outageWithGap();
    await archive.syncTimeline();
    const count = await archive.restore(["--to-revision", `${revision}`]);
    rig.check(count === index + 1, `revision ${revision} has ${index + 1} writes, and the restore gives ${count}`);
    for (const moment of this.#moments) await this.#checkMoment(moment);
  }

  /** The archiver keeps the WAL that the member purges, and goes on polling. */
  async #outage(): Promise<void> {
    const rig = this.#rig;
    const { site, random } = rig;
    const isKilled = random.chance(0.3);
    site.tell(() => "the object store fails");
    site.cloud.storeFailureRate = 1;
    const startMs = site.nowMs;
    await this.#writeSegments(HOLD_SEGMENT_COUNT / 2);
    // Its notes of the times end with it.
    await this.#note("a time at which the object store failed", isKilled ? "either" : "restored");
    const metric = await rig.metrics();
    const lagMs = 1000 * metric("backup_lag_seconds");
    rig.checkRange("the lag", lagMs, site.nowMs - startMs - 3 * POLL_MS, site.nowMs - startMs + POLL_MS);
    rig.checkRange("counted failures", metric("backup_failures_total"), 1, Infinity);
    if (isKilled) await this.#replaceArchiver();
    await this.#archive.write();
    await site.sleep(POLL_MS);
    site.cloud.storeFailureRate = 0;
  }

  /** It keeps no more than its limit, and nothing on a disk that is short. A new timeline follows the gap. */
  async #outageWithGap(): Promise<void> {
    const rig = this.#rig;
    const { site, random } = rig;
    const { computer } = this.#member;
    site.cloud.storeFailureRate = 1;
    await this.#writeSegments(HOLD_SEGMENT_COUNT + 3);
    await site.sleep(POLL_MS);
    rig.checkRange("the held segments", await this.#heldCount(), HOLD_SEGMENT_COUNT - 1, HOLD_SEGMENT_COUNT);
    if (random.chance(0.5)) {
      // Otherwise the member could end the shortage by a rewrite, before the archiver has noticed it.
      await rig.served("a defragmentation", rig.admin.call(Maintenance.defragment, {}), POLL_MS);
      // The reserve, and less than the manual asks for beyond it.
      const freeSize = 4 * SEGMENT_SIZE + Number((await rig.status()).dbSize);
      computer.resizeVolume(AMPLE_SIZE, computer.volume.room - freeSize);
      await site.sleep(POLL_MS / 2);
      await rig.eventually("the release of the held WAL", POLL_MS, async () => await this.#heldCount() < 2);
      computer.resizeVolume(AMPLE_SIZE, 0);
    }
    site.cloud.storeFailureRate = 0;
  }

  /** A period without polls can be restored if the cluster has not changed in it. */
  async #idleAbsence(): Promise<void> {
    const rig = this.#rig;
    const { raftIndex } = await rig.status();
    await rig.site.sleep(POLL_MS);
    await this.#withoutArchiver(async () => {
      await this.#note("an idle time without polls", "restored");
      await rig.site.sleep(ABSENCE_MS - POLL_MS);
    });
    await rig.site.sleep(POLL_MS);
    if ((await rig.status()).raftIndex !== raftIndex) this.#moments.pop();
  }

  #busyAbsence(): Promise<void> {
    return this.#withoutArchiver(async () => {
      await this.#archive.write();
      await this.#note("a time between changes without polls", "refused");
      await this.#archive.write();
      await this.#rig.site.sleep(ABSENCE_MS - POLL_MS);
    });
  }

  /** The clock skips a time, or shows it twice, with different states. */
  async #clockJump(): Promise<void> {
    const { site, random } = this.#rig;
    const { time } = this.#member.computer;
    const jumpMs = random.pick([JUMP_MS, -JUMP_MS]);
    await site.sleep(Math.max(0, -jumpMs) + POLL_MS);
    site.tell(() => `the clock jumps by ${jumpMs} ms`);
    // Earlier writes now have two possible times. A restore may refuse because of that, but must not return another state.
    for (const [i, moment] of this.#moments.entries()) {
      if (moment.outcome === "restored") this.#moments[i] = { ...moment, outcome: "either" };
    }
    this.#moments.push({ what: "a time in a jump", wallMs: time.wallMs() + jumpMs / 2, count: 0, outcome: "refused" });
    time.wallOffsetMs += jumpMs;
    await this.#archive.write();
    await site.sleep(Math.max(0, -jumpMs) + POLL_MS);
  }

  /** The next archiver continues where the timeline ends. */
  async #restart(): Promise<void> {
    await this.#archive.write();
    await this.#rig.restart(this.#member);
  }

  get #archiver(): Process | undefined {
    return [...this.#member.computer.processes].find(({ args }) => args[1] === "run");
  }

  /** The archiver hangs meanwhile, and then continues or is replaced. */
  async #withoutArchiver(work: () => Promise<void>): Promise<void> {
    const { site, random } = this.#rig;
    const isKilled = random.chance(0.5);
    site.tell(() => `the archiver hangs, and ${isKilled ? "is killed" : "continues"}`);
    this.#archiver!.time.pauseUntil(site.nowMs + ABSENCE_MS + 100);
    await work();
    if (isKilled) await this.#replaceArchiver();
    await site.sleep(POLL_MS);
  }

  async #replaceArchiver(): Promise<void> {
    this.#archiver!.signal("SIGKILL");
    await this.#rig.eventually("a new archiver", RESTART_MS, () => Promise.resolve(this.#archiver !== undefined));
  }

  /** So slowly that the archiver sees each segment before the member can purge it. */
  async #writeSegments(count: number): Promise<void> {
    for (let i = 0; i < 2 * count; i++) {
      await this.#archive.write(SEGMENT_SIZE / 2);
      await this.#rig.site.sleep(POLL_MS / 2);
    }
  }

  async #heldCount(): Promise<number> {
    const disk = this.#member.process.disk;
    const directory = `${DATA_DIRECTORY}/backup`;
    const [held] = (await disk.list(directory)).filter((name) => name.startsWith("log-"));
    return (await disk.list(`${directory}/${held}`)).length;
  }

  /** Waits until the last write has had its poll, and notes that time. */
  async #note(what: string, outcome: Moment["outcome"]): Promise<void> {
    const { site } = this.#rig;
    await site.sleep(POLL_MS);
    const wallMs = this.#member.computer.time.wallMs() - 100;
    this.#moments.push({ what, wallMs, count: this.#archive.writes.length, outcome });
  }

  async #checkMoment({ what, wallMs, count, outcome }: Moment): Promise<void> {
    const found = await this.#archive.restore(["--to-time", `@${(wallMs / 1000).toFixed(3)}`]);
    const isRight = typeof found === "string"
      ? outcome !== "restored" && found.includes("--to-revision")
      : outcome !== "refused" && found === count;
    this.#rig.check(isRight, `${what}, after ${count} writes, should be ${outcome}; the restore gives ${found}`);
  }
}

import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import type { Execution } from "../../processes/execute.ts";
import { type Case, type Context } from "../context.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import { gateway } from "../../processes/gateway.ts";
import type { Member } from "../cluster/member.ts";

const BUSY_MS = 500;
const ALREADY_RECOVERED = "nothing to recover: an earlier run has made";
const OMITTED = "an earlier recovery did not take";

export const recover: Case = {
  name: "recover",
  isTimed: true,
  about: "clusters that lose their majority for good: a survivor and the backup have all, and the others join again",
  async run(context) {
    const { isLong, seed } = context.settings;
    const told = [await recoverEtcd(context)];
    if (!isLong) told.push(await loseAllBut(context, 3, [seed % 3]));
    for (const size of isLong ? [3, 5] : []) {
      for (const survivors of minoritiesOf(size)) told.push(await loseAllBut(context, size, survivors));
    }
    return told.join("\n      ");
  },
};

/** Every set of members, as positions, that is not enough for a quorum. */
function minoritiesOf(size: number): number[][] {
  const sets = Array.from(
    { length: 2 ** size - 1 },
    (_, i) => Array.from({ length: size }, (_, position) => position).filter((position) => ((i + 1) >> position) & 1),
  );
  return sets.filter(({ length }) => length <= (size - 1) / 2);
}

/** The survivors stop first, so that only the archive has the later writes of the other members. */
async function loseAllBut(context: Context, size: number, positions: readonly number[]): Promise<string> {
  const store = join(context.directory, `store-${context.takePort()}`);
  mkdirSync(store);
  const backup = ["--backup-to", `file://${store}`, "--backup-interval", "500ms", "--strict-reconfig-check=false"];
  const cluster = await Cluster.start(context, Array.from({ length: size }, () => "subject" as const), {
    flags: backup,
  });
  const survivors = cluster.members.filter((_, position) => positions.includes(position));
  const others = cluster.members.filter((member) => !survivors.includes(member));
  const writer = new Writer(cluster);
  // An archive that begins after the survivor's last entry cannot be proven to be its history, and is refused.
  await untilStored(context, store, 1);
  await delay(BUSY_MS);
  for (const member of survivors) await cluster.caughtUp(member);
  await Promise.all(survivors.map((member) => member.stop("SIGKILL")));
  const before = writer.written.size;
  await until(() => writer.written.size > before + 50, "the others go on", SETTLING);
  const promised = [...writer.written];
  const lagMs = await untilStored(context, store, writer.revision);
  await writer.stop();
  await Promise.all(others.map((member) => member.stop("SIGKILL")));
  for (const member of others) member.wipe();

  const best = await newestOf(context, survivors);
  await expectOmissionNamed(context, best, `file://${store}`);
  await recoverInterrupted(context, best, ["--archive", `file://${store}`, "--yes"]);
  await cluster.restart(best);
  const found = await expectAll(best, promised, writer.revision);

  for (const member of cluster.members) {
    if (member === best) continue;
    member.wipe();
    cluster.join(member);
  }
  await until(
    async () => {
      const list = await cluster.list();
      return list.length === size && list.every(({ name, isLearner }) => name !== undefined && !isLearner);
    },
    `there are ${size} voters again`,
    SETTLING,
  );
  for (const member of cluster.members) await member.ready();
  await cluster.compare();
  await cluster.stop();
  const names = positions.map((position) => position + 1).join(" and ");
  return `member ${names} of ${size}: ${found} writes found, ${found - before} of them out of the backup, ` +
    `which was ${(lagMs / 1000).toFixed(1)} s behind`;
}

/** All three of etcd's data directories survive, so nothing may be missing. etcd itself then runs on the result. */
async function recoverEtcd(context: Context): Promise<string> {
  const cluster = await Cluster.start(context, ["etcd", "etcd", "etcd"]);
  const writer = new Writer(cluster);
  await until(() => writer.written.size > 100, "there are writes", SETTLING);
  await cluster.stop();
  await writer.stop();
  const best = await newestOf(context, cluster.members);
  await recoverInterrupted(context, best, ["--yes"]);
  await cluster.restart(best);
  const found = await expectAll(best, [...writer.written], writer.revision);
  await cluster.stop();
  return `of etcd: ${found} writes found`;
}

/** Returns how many keys there are. */
async function expectAll(member: Member, promised: readonly string[], revision: number): Promise<number> {
  const request = { key: btoa("k"), range_end: btoa("l"), keys_only: true };
  const { kvs = [], header } = await gateway<{ kvs?: { key: string }[]; header: { revision: string } }>(
    member.url,
    "kv/range",
    request,
  );
  const found = new Set(kvs.map(({ key }) => atob(key)));
  const missing = promised.filter((key) => !found.has(key));
  if (missing.length > 0) throw new Error(`acknowledged, and missing: ${missing.join(", ")}`);
  if (Number(header.revision) <= revision) throw new Error(`the revision went back to ${header.revision}`);
  return found.size;
}

/**
 * Returns the survivor that `recover` advises to keep: the one with the highest term, and then the highest log index.
 */
async function newestOf(context: Context, survivors: readonly Member[]): Promise<Member> {
  const found = [];
  for (const member of survivors) {
    const { stdout, stderr } = await recoverMember(context, member, []);
    const match = /^Member .* last entry (\d+) of term (\d+)/.exec(stdout);
    if (match === null || !stdout.includes("May be lost: ")) {
      throw new Error(`it does not say what there is\n${stdout}${stderr}`);
    }
    found.push({ member, index: Number(match[1]), term: Number(match[2]) });
  }
  return found.sort((a, b) => b.term - a.term || b.index - a.index)[0]!.member;
}

/** A copy of the survivor is recovered without the archive first. */
async function expectOmissionNamed(context: Context, member: Member, archive: string): Promise<void> {
  const copy = { dataDirectory: `${member.dataDirectory}-copy` };
  cpSync(member.dataDirectory, copy.dataDirectory, { recursive: true });
  const first = await recoverMember(context, copy, ["--yes", "--without-archive"]);
  const { code, stderr } = await recoverMember(context, copy, ["--yes", "--archive", archive]);
  if (first.code !== 0 || code !== 1 || !stderr.includes(OMITTED)) {
    throw new Error(`a second run does not name the archive's writes\n${first.stderr}${stderr}`);
  }
}

/**
 * Kills `recover` after a time that doubles on each run, until a run finishes first. Then runs it once more, as an
 * operator would who has not seen it end. Few kills fall between two renames, so test/cli/recover builds those states
 * itself.
 */
async function recoverInterrupted(context: Context, member: Member, flags: readonly string[]): Promise<void> {
  for (let timeoutMs = 75;; timeoutMs *= 2) {
    const { code, stdout, stderr } = await recoverMember(context, member, flags, timeoutMs);
    if (code === 0 || stderr.includes(ALREADY_RECOVERED)) break;
    if (code !== null) throw new Error(`recover has failed\n${stdout}${stderr}`);
  }
  const { code, stdout, stderr } = await recoverMember(context, member, flags);
  if (code !== 1 || !stderr.includes(ALREADY_RECOVERED) || stderr.includes(OMITTED)) {
    throw new Error(`a repeated recover does not say that it was done\n${stdout}${stderr}`);
  }
}

function recoverMember(
  context: Context,
  member: Pick<Member, "dataDirectory">,
  flags: readonly string[],
  timeoutMs?: number,
): Promise<Execution> {
  return context.attempt(["recover", "--data-dir", member.dataDirectory, ...flags], { timeoutMs });
}

/** Waits until the backup holds a revision. Returns how long that took. */
async function untilStored(context: Context, store: string, revision: number): Promise<number> {
  const beganMs = performance.now();
  let listed = "";
  await until(
    async () => {
      listed = (await context.attempt(["backup", "list", "--from", `file://${store}`])).stdout;
      return [...listed.matchAll(/revision \d+ to (\d+)/g)].some(([, last]) => Number(last) >= revision);
    },
    () => `the backup has revision ${revision}\n${listed}`,
    SETTLING,
  );
  return performance.now() - beganMs;
}

/** Puts new keys one at a time at any member, and records which were acknowledged. */
class Writer {
  readonly written = new Set<string>();
  revision = 0;
  readonly #done: Promise<void>;
  #isStopped = false;

  constructor(cluster: Cluster) {
    this.#done = this.#run(cluster);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }

  async #run({ members }: Cluster): Promise<void> {
    for (let i = 0; !this.#isStopped; i++) {
      const member = members[i % members.length]!;
      const key = `k${i}`;
      try {
        const { header } = await gateway<{ header: { revision: string } }>(member.url, "kv/put", {
          key: btoa(key),
        });
        this.written.add(key);
        this.revision = Number(header.revision);
      } catch {
        // The put was not acknowledged, so its key may or may not exist.
        await delay(20);
      }
    }
  }
}

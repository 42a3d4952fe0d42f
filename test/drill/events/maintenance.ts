/** Routine work of an operator, which loses nothing. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { pick } from "../choices.ts";
import { issueCertificates } from "../founding.ts";
import { DATABASE_PATH } from "../invariants/resources.ts";
import type { Life } from "../life.ts";
import { patienceMs } from "../patience.ts";
import { MIB, retainedSizeOf } from "../setup.ts";
import { type Event, maybeInterruption, onOne, withFiller } from "./event.ts";

/** Members load a changed secret within a second. */
const SECRET_LOAD_MS = 2000;
const OFFLINE_COMMAND_MS = 300;
const NO_SPACE = /space|ENOSPC/i;

async function compact({ story, workload }: Life): Promise<number> {
  const revision = await workload.order("compact", {});
  story.command("operator", `keelson compaction --physical ${revision}`);
  return revision;
}

const compaction: Event = {
  name: "compaction",
  weight: () => 2,
  async run(life) {
    await compact(life);
  },
};

/** Operators defragment when a disk is nearly full, so half of the time it is. */
const defragmentation: Event = {
  name: "defragmentation",
  run: (life, random) =>
    onOne(life, random, async (machine) => {
      const neededSize = 2 * retainedSizeOf(life.setup, 3) + 4 * MIB;
      const { data, wal } = machine.disk;
      const defragment = async () => {
        const measure = () => machine.exclusively(() => data.freeSize);
        const before = await measure();
        const { code, text } = await life.operator.run(["defrag"], { endpoints: [machine] });
        const isRefused = code !== 0 && NO_SPACE.test(text) && machine.program === "keelson";
        const freeSize = Math.min(before, await measure());
        if (isRefused && !life.hasExceededFill && freeSize > 0.75 * neededSize) {
          life.story.violate(2, "a defragmentation that fits is refused", `${freeSize} bytes are free: ${text}`);
        }
      };
      const isTight = random.below(2) === 0 && machine.program === "keelson" && wal !== undefined;
      await (isTight ? withFiller(life, machine, { isOnWal: false, freeSize: neededSize }, defragment) : defragment());
    }),
};

/** A copy that the operator made to get rid of old values must not have them. */
const offlineDefragmentation: Event = {
  name: "offline defragmentation",
  run: (life, random) =>
    life.using(["machines"], async () => {
      const { operator, workload, story } = life;
      const machine = pick(random, life.site.members);
      const revision = await compact(life);
      // A linearizable read shows that this member has applied the compaction.
      const hasApplied = (await operator.run(["get", "/"], { endpoints: [machine], isQuiet: true })).code === 0;
      await machine.whileDown("SIGTERM", async () => {
        const args = ["defrag", "--data-dir=/data"];
        const interruption = maybeInterruption(random, OFFLINE_COMMAND_MS);
        const { code } = await operator.runOn(machine, args, { interruption });
        if (code !== 0 || !hasApplied || machine.program !== "keelson" || !life.hasLocks) return;
        const text = join(machine.disk.data.path, DATABASE_PATH);
        const count = await workload.order("countCompacted", { text, revision });
        if (count > 0) story.violate(4, "a defragmented file has compacted values", `${count} on ${machine.label}`);
      });
    }),
};

/** The three changes that `keelson secret rotate` makes to the file. */
const rotation: Event = {
  name: "secret rotation",
  isPossible: ({ features }) => features.has("secret"),
  weight: () => 2,
  run: (life) =>
    life.using(["secret"], async () => {
      const path = join(life.site.deployment.config, "secret");
      const old = readFileSync(path, "utf8");
      const { text: next } = await life.operator.insist(["secret", "new"], undefined, { isQuiet: true });
      // Clients may read a certificate and a key that do not belong together.
      life.site.errors.allow();
      life.application.abandon();
      const steps = { "add a secret": old + next, "sign with it": next + old, "remove the old secret": next };
      for (const [command, secrets] of Object.entries(steps)) {
        life.story.command("all", `${command}  # then the clients get new certificates`);
        writeFileSync(`${path}.new`, secrets, { mode: 0o600 });
        renameSync(`${path}.new`, path);
        await delay(patienceMs(SECRET_LOAD_MS));
        await issueCertificates(life);
      }
    }),
};

export const MAINTENANCE_EVENTS: readonly Event[] = [
  compaction,
  defragmentation,
  offlineDefragmentation,
  rotation,
];

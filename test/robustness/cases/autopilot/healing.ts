/** What goes wrong with the disks of a cluster. It heals, or says what a person has to do; no acknowledged key is lost. */
import { readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Inspect } from "../../../../src/client/messages/mod.ts";
import { delay } from "../../../harness/until.ts";
import { ROOT_USER } from "../../../runner/mod.ts";
import { type Case, check } from "../../context.ts";
import { BACKUP_URL, Deployment } from "../../pods/deployment.ts";
import { Tool } from "../../tool.ts";

const COMMON = { nightly: "starts many processes, and waits for refusals", needs: [ROOT_USER], isTimed: true };
/** Several rounds of the autopilot, in which something must not happen. */
const QUIET_MS = 3000;

export const autopilotAllWiped: Case = {
  ...COMMON,
  name: "autopilot_all_wiped",
  about: "empty members beside a backup name the restore command, and --restore-if-empty brings the data back",
  async run(context) {
    const flags = ["--backup-to", BACKUP_URL, "--backup-interval=300ms"];
    const deployment = await Deployment.create(context, { peers: "one name", flags });
    await deployment.startAll();
    await deployment.untilWhole();
    const writtenMs = Date.now();
    await deployment.until("the backup to hold the key", async () => {
      const restorableMs = await deployment.ask(0, async (client, options) => {
        for await (const { backup } of client.stream(Inspect.overview, {}, options)) return backup?.restorable_ms;
        return undefined;
      });
      return Number(restorableMs ?? 0) > writtenMs;
    });
    await deployment.wipe(0, 1, 2);
    await deployment.startAll();
    await deployment.untilSaid(1, /--restore-if-empty.*keelson backup restore --from file:\/\/\/backup/);
    await delay(QUIET_MS);
    check(!await deployment.serves(0), "an empty cluster was founded beside the backup");
    await deployment.startAll(3, { flags: ["--restore-if-empty"] });
    const clusterId = await deployment.untilWhole();

    // With a cluster to join, the flag restores nothing.
    await deployment.wipe(0);
    await deployment.start(0, { flags: ["--restore-if-empty"] });
    check(await deployment.untilWhole() === clusterId, "the cluster ID has changed");
    return "";
  },
};

export const autopilotTwoWiped: Case = {
  ...COMMON,
  name: "autopilot_two_wiped",
  about: "with two of three disks wiped the survivor keeps its data, and after `recover` the others join it",
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "list" });
    await deployment.startAll();
    await deployment.untilWhole();
    await deployment.untilComplete();
    await deployment.wipe(0, 1);
    await deployment.startAll(2);
    await deployment.untilSaid(2, /came back empty.*keelson recover/);
    await deployment.untilSaid(0, /no leader.*keelson recover/);
    await deployment.checkWitnesses(2);
    const { output } = await deployment.command(2, "status");
    check(/autopilot: no quorum/.test(output), `status does not give the reason:\n${output}`);

    // Nor do the empty two found a cluster while the survivor is away.
    await deployment.stop(2, "SIGTERM");
    await deployment.untilSaid(0, /a new cluster needs .*db-2/);
    await delay(QUIET_MS);
    check(!await deployment.serves(0) && !await deployment.serves(1), "a second cluster has appeared");

    new Tool(context, ["recover", "--data-dir", deployment.volumeOf(2), "--yes"]).succeeds();
    await deployment.start(2);
    await deployment.untilWhole();
    return "";
  },
};

export const autopilotOldDisk: Case = {
  ...COMMON,
  name: "autopilot_old_disk",
  about: "a disk that returns after its replacement is set aside, and status lists every step",
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "one name" });
    await deployment.startAll();
    const clusterId = await deployment.untilWhole();
    const volume = deployment.volumeOf(2), old = `${volume}-old`;
    await deployment.stop(2);
    renameSync(volume, old);
    await deployment.start(2);
    await deployment.untilWhole();
    const { output } = await deployment.command(1, "status");
    check(/AUTOPILOT[^]*removing db-2.*empty disk[^]*adding db-2[^]*promoting db-2/.test(output), `status:\n${output}`);

    await deployment.stop(2);
    rmSync(volume, { recursive: true });
    renameSync(old, volume);
    await deployment.start(2);
    check(await deployment.untilWhole() === clusterId, "the cluster ID has changed");
    await deployment.untilSaid(2, /the cluster has removed this member/);
    const kept = readdirSync(volume).filter((name) => name.startsWith("removed-"));
    const files = kept.flatMap((name) => readdirSync(join(volume, name), { recursive: true, encoding: "utf8" }));
    check(files.some((file) => file.endsWith(".wal")), `the old WAL is gone; set aside: ${kept}`);
    return "";
  },
};

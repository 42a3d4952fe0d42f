/**
 * The WAL of one member of three stalls for longer than an archiver waits for missing entries. The member keeps serving,
 * and the backup loses nothing and stays on its timeline, also if the power then goes.
 */

import { startCommand } from "../../os/mod.ts";
import { DATA_DIRECTORY, WAL_PATHS } from "../machine.ts";
import { Archive, URL } from "./archive.ts";
import { type Flags, type Rig, times } from "./rig.ts";
import { makeLeader } from "./small_members.ts";

/** An archiver waits for 30 s. */
const STALL_MS = 36_000;
const PAUSE_MS = 2000;
const SLOW_STORE_MS = 600;

export async function stalledWal(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const archive = new Archive(rig);
  const hasSidecar = random.chance(0.6);
  site.cloud.objects.clear();
  // The archiver of another member can take over. A sidecar is the only archiver here.
  const flags: Flags = hasSidecar ? {} : { "backup-to": URL, "backup-interval": "1s" };
  // With a slow object store, the leader changes before its first base is stored.
  const isStoreSlow = !hasSidecar && random.chance(0.5);
  if (isStoreSlow) site.cloud.storeDelayMs = SLOW_STORE_MS;
  await rig.start({ "snapshot-count": 5, ...flags }, times(3, () => ({})));
  const [member] = rig.members;
  const { computer } = member;
  const startSidecar = (): void => {
    const flags = [`--to=${URL}`, `--data-dir=${DATA_DIRECTORY}`, `--endpoints=${computer.address}:2379`];
    if (hasSidecar) startCommand(computer, ["backup", "run", ...flags, "--backup-interval=1s"]);
  };
  if (isStoreSlow) {
    await rig.eventually("the first object", STALL_MS, () => Promise.resolve(site.cloud.objects.size > 0));
  }
  await makeLeader(rig, random.pick(rig.members));
  startSidecar();
  await archive.sync();
  if (isStoreSlow) {
    site.cloud.storeDelayMs = 0;
    await site.sleep(PAUSE_MS);
  }
  await archive.syncTimeline();
  const endMs = site.nowMs + STALL_MS;
  computer.stalledPaths = WAL_PATHS;
  computer.stalledUntilMs = endMs;
  for (; site.nowMs < endMs - 2 * PAUSE_MS; await site.sleep(PAUSE_MS)) await archive.write();
  if (random.chance(0.5)) {
    computer.losePower();
    rig.relaunch(member);
    await rig.awaitService(member);
    startSidecar();
  }
  await archive.syncTimeline();
  rig.checkRange("the timelines", archive.timelineCount, 1, 1);
}

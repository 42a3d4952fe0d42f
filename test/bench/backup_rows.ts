/** What a continuous backup costs the member that is backed up, and how long a restore takes. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../harness/until.ts";
import { etcdCommand, type Server } from "../interop/process.ts";
import { PROJECT_DIRECTORY } from "../interop/tools.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { bound, type Group, type Row } from "./definitions.ts";
import { benchmark, median } from "./measure.ts";

export const BACKUP_ROWS: Row[] = [{
  name: "backup",
  title: "`keelson backup run` beside the member, at 10 s",
  figures: {
    puts: { title: "puts, by those without it", unit: "x", digits: 2, bar: { kind: "value", least: 0.95 } },
    lag: { title: "last put stored after", unit: "s", digits: 1, bar: bound(12) },
    restore: { title: "restore of all", unit: "s", digits: 1, bar: bound(15) },
  },
}];

/** Loads with and without the archiver, in turn. */
const PAIRS = 3;

export const BACKUP_GROUPS: Group[] = [{
  rows: ["backup"],
  once: true,
  async run(server, scale) {
    const directory = `${server.dataDirectory}.backup`;
    const store = join(directory, "store");
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(store, { recursive: true });
    const keelson = commandFor(server);
    const total = String(Math.ceil(scale.largeKeys / (2 * PAIRS)));
    const shape = ["--clients", "100", "--conns", "10", "put", "--key-size", "32", "--val-size", "256"];
    const put = async () => {
      const args = [...shape, "--total", total, "--key-space-size", String(scale.largeKeys)];
      return (await benchmark(server, args)).throughput!;
    };
    await put();
    const ratios: number[] = [];
    for (let pair = 0; pair < PAIRS; pair++) {
      const without = await put();
      const backUp = ["backup", "run", "--to", `file://${store}`, "--data-dir", server.dataDirectory];
      const archiver = new Process(join(directory, "archiver.log"));
      archiver.launch([...keelson, ...backUp, "--endpoints", server.endpoint]);
      // The first base is not what a member lives with.
      await delay(3000);
      const beside = await put();
      ratios.push(beside / without);
      if (pair < PAIRS - 1) await archiver.stop();
      else {
        const lag = await untilStored(keelson, store, server);
        await archiver.stop();
        const beganMs = performance.now();
        await run(keelson, [
          "backup",
          "restore",
          "--from",
          `file://${store}`,
          "--data-dir",
          join(directory, "restored"),
        ]);
        const restore = (performance.now() - beganMs) / 1000;
        rmSync(directory, { recursive: true, force: true });
        return { backup: { puts: median(ratios), lag, restore } };
      }
    }
    throw new Error("there is a last pair");
  },
}];

/** Beside an etcd it is this checkout's executable. */
function commandFor({ command }: Server): string[] {
  return (command === etcdCommand() ? join(PROJECT_DIRECTORY, "dist", "keelson") : command).split(/\s+/);
}

async function run([program, ...words]: readonly string[], args: readonly string[]): Promise<string> {
  return (await executeOrThrow(program!, [...words, ...args])).stdout;
}

/** Seconds until the newest revision can be restored. */
async function untilStored(keelson: readonly string[], store: string, server: Server): Promise<number> {
  const beganMs = performance.now();
  const status = await run(keelson, ["endpoint", "status", "--endpoints", server.endpoint, "-w", "json"]);
  const revision = (JSON.parse(status) as { Status: { header: { revision: number } } }[])[0]!.Status.header.revision;
  return await until(
    async () => {
      const seconds = (performance.now() - beganMs) / 1000;
      const list = await run(keelson, ["backup", "list", "--from", `file://${store}`]);
      return [...list.matchAll(/revision \d+ to (\d+)/g)].some(([, to]) => Number(to) >= revision) && seconds;
    },
    `revision ${revision} in the backup`,
    { pollMs: 100 },
  );
}

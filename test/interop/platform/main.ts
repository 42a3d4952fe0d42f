/**
 * `npm run test:platform -- EXECUTABLE`: the platform test on this machine, be it Linux, macOS or Windows. It needs only what
 * `npm ci` installs. The case `platform_windows_x64` runs this very command under Wine.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { withEvidence } from "../../runner/mod.ts";
import { Context } from "../context.ts";
import { doMainJob } from "../main_job.ts";
import { useCommands } from "./commands.ts";
import { installClient, useNpm, usePlaygrounds } from "./development.ts";
import { surviveKills } from "./kills.ts";

const { values, positionals: [executable] } = parseArgs({
  allowPositionals: true,
  options: {
    port: { type: "string", default: "21300" },
    only: { type: "string" },
    // A folder in which `kills` leaves its data, for another system to open.
    keep: { type: "string" },
  },
});
const PARTS: Readonly<Record<string, (context: Context, program: string) => Promise<void>>> = {
  kills: (context, program) => surviveKills(context, [program], resolve(values.keep ?? context.directory)),
  main_job: (context, program) => doMainJob(context, [program]),
  commands: useCommands,
  playgrounds: usePlaygrounds,
  npm: useNpm,
  client: installClient,
};
const names = values.only?.split(",") ?? Object.keys(PARTS);
if (executable === undefined || !names.every((name) => name in PARTS)) {
  throw new Error(`usage: npm run test:platform -- EXECUTABLE [--only ${Object.keys(PARTS)}]`);
}

const settings = { subject: resolve(executable), port: Number(values.port), seed: 0, operations: 0, isLong: false };
for (const name of names) {
  const context = new Context(`platform ${values.port} ${name}`, settings);
  const failure = await PARTS[name](context, settings.subject).catch((error) => withEvidence(error, context));
  console.log(failure === undefined ? `ok   ${name}` : `FAIL ${name}: ${failure.message}`);
  await context.stopServers();
  // Wine sometimes keeps a connection of a killed member open. `fetch` would reuse it for the next member on that port, and hang.
  settings.port = context.takePort();
  if (failure === undefined) await context.removeFiles();
  else process.exitCode = 1;
}
process.exit();

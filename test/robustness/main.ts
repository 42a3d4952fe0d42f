/**
 * `npm run test:robustness`: the built executable under what machines, disks and clients may do to it. It runs every
 * case exported from `cases`, with the options of test/runner and these:
 *
 *   --long (or KEELSON_LONG=1)  the promised sizes: hundreds of kills, a million keys deleted, an hour of faults
 *   --rounds N                  rounds of kills or faults
 *   --guest "command"           a program, such as etcd, that one member of each cluster runs instead
 *
 * KEELSON_VERBOSE=1 prints what each attack cost. Linux only. Small disks and network namespaces need root, and the
 * linearizability checker needs Go.
 */
import { join } from "node:path";
import { readOptions } from "../harness/options.ts";
import { COMMON_OPTIONS, findCases, runSuite, withEvidence } from "../runner/mod.ts";
import { type Case, Context } from "./context.ts";

const flags = readOptions({
  ...COMMON_OPTIONS,
  long: { type: "boolean", default: process.env["KEELSON_LONG"] === "1" },
  rounds: { type: "string" },
  guest: { type: "string" },
});

process.exitCode = await runSuite({
  cases: await findCases<Case>(join(import.meta.dirname, "cases")),
  flags,
  port: 21700,
  async run(test, { subject, seed, port }) {
    const context = new Context(test.name, {
      subject: subject.split(/\s+/),
      guest: flags.guest?.split(/\s+/),
      seed,
      port,
      isLong: flags.long,
      rounds: flags.rounds === undefined ? undefined : Number(flags.rounds),
    });
    let remark: string;
    try {
      remark = await test.run(context);
    } catch (error) {
      throw withEvidence(error, context);
    } finally {
      await context.end();
    }
    context.removeFiles();
    return remark;
  },
});

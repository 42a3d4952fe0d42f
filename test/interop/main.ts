/**
 * `npm run test:interop`: etcd's own clients, other clients and etcd itself against the built executable. It runs every
 * case exported from `cases`, with the options of test/runner and `--ops N`, the length of a differential run.
 *
 * etcd's flags are appended to the subject. Needs Go; Node.js and Python for the clients written in them.
 */
import { join } from "node:path";
import { readOptions } from "../harness/options.ts";
import { COMMON_OPTIONS, findCases, runSuite, withEvidence } from "../runner/mod.ts";
import { type Case, Context } from "./context.ts";
import { ETCD_TOOLS } from "./tools.ts";

const flags = readOptions({ ...COMMON_OPTIONS, ops: { type: "string", default: "100000" } });

process.exitCode = await runSuite({
  cases: await findCases<Case>(join(import.meta.dirname, "cases")),
  flags,
  port: 21300,
  needs: [ETCD_TOOLS],
  async run(test, assignment) {
    const context = new Context(test.name, { ...assignment, operations: Number(flags.ops), isLong: !!flags.long });
    let remark: string | void;
    try {
      remark = await test.run(context);
    } catch (error) {
      throw withEvidence(error, context);
    } finally {
      await context.stopServers();
    }
    await context.removeFiles();
    return remark;
  },
});

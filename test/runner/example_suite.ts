/** A suite with one case for each way in which a case can end, for suite.test.ts. */
import { spawn } from "node:child_process";
import { readOptions } from "../harness/options.ts";
import { type CaseDescription, COMMON_OPTIONS, onPath, runSuite, SetupFailure, TooSlow, withEvidence } from "./mod.ts";

interface Case extends CaseDescription {
  run(): Promise<string | void>;
}

function failingSetup(failures: number) {
  return {
    provide() {
      if (failures-- > 0) throw new SetupFailure("the registry is down");
    },
  };
}

/** Stops the runner for a second, as an overloaded machine would, and then fails. */
async function failAfterStall(error: () => Error): Promise<never> {
  process.kill(process.ppid, "SIGSTOP");
  await Bun.sleep(1000);
  process.kill(process.ppid, "SIGCONT");
  throw withEvidence(error(), { directory: "its directory", logTails: () => "" });
}

const pass = async () => {};
const cases: Omit<Case, "about">[] = [
  { name: "passes", isGate: true, run: pass },
  { name: "slow", run: pass },
  { name: "slower", release: "takes longer", run: pass },
  {
    name: "loses",
    async run() {
      console.log("one attempt");
      throw new Error("a write is lost");
    },
  },
  { name: "starves", run: () => failAfterStall(() => new TooSlow("a put is late", 1000)) },
  { name: "starves_and_loses", run: () => failAfterStall(() => new Error("timed out waiting for a write")) },
  { name: "exits", run: () => process.exit(0) },
  { name: "hangs", timeoutMs: 50, run: () => new Promise(() => setInterval(() => {}, 1000)) },
  { name: "leaks", run: async () => void spawn("sleep", ["600"], { stdio: "inherit" }) },
  { name: "lacks", needs: [onPath("no-such-program")], run: pass },
  { name: "installs", needs: [failingSetup(1)], run: pass },
  { name: "cannot_install", needs: [failingSetup(2)], run: pass },
];

process.exitCode = await runSuite({
  cases: cases.map((test) => ({ ...test, about: "an example" })),
  flags: readOptions(COMMON_OPTIONS),
  port: 1,
  run: (test) => test.run(),
});

import { goProgram, INTEROP_DIRECTORY } from "../../interop/tools.ts";
import { execute } from "../../processes/execute.ts";
import { type Case, check } from "../context.ts";

export const historyJudge: Case = {
  name: "history_judge",
  about: "the judge of recorded histories and the ledger of the drills find the violations in their own tests",
  needs: [goProgram("judge"), goProgram("workload")],
  async run() {
    const options = { directory: INTEROP_DIRECTORY, timeoutMs: 600_000 };
    const { code, stdout, stderr } = await execute("go", ["test", "-vet=off", "./judge", "./workload"], options);
    check(code === 0, `go test failed\n${stdout}${stderr}`);
    return "";
  },
};

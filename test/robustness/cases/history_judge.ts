import { join } from "node:path";
import { goProgram, INTEROP_DIRECTORY } from "../../interop/tools.ts";
import { execute } from "../../processes/execute.ts";
import { type Case, check } from "../context.ts";

export const historyJudge: Case = {
  name: "history_judge",
  about: "the checker of recorded histories and the ledger of the drills find the violations in their own tests",
  needs: [goProgram("history"), goProgram("workload")],
  async run() {
    for (const program of ["history", "workload"]) {
      const options = { directory: join(INTEROP_DIRECTORY, program), timeoutMs: 600_000 };
      const { code, stdout, stderr } = await execute("go", ["test", "-vet=off", "."], options);
      check(code === 0, `go test failed\n${stdout}${stderr}`);
    }
    return "";
  },
};

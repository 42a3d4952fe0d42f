import { executeOrThrow } from "../../processes/execute.ts";
import { fromConda } from "../../runner/mod.ts";
import type { Case } from "../context.ts";

const ACTIONLINT = fromConda("actionlint=1.7.12", "actionlint", { withoutDependencies: true });
const SHELLCHECK = fromConda("shellcheck", "shellcheck");

export const workflows: Case = {
  name: "workflows",
  about: "actionlint accepts the GitHub workflows, and ShellCheck their commands",
  needs: [ACTIONLINT, SHELLCHECK],
  async run() {
    // It also fails if it finds no workflow.
    await executeOrThrow(ACTIONLINT.path, ["-no-color", "-shellcheck", SHELLCHECK.path]);
  },
};

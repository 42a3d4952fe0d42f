import { executeOrThrow } from "../../processes/execute.ts";
import { fromConda } from "../../runner/mod.ts";
import { type Case, expectEqual } from "../context.ts";
import { programPath } from "../tools.ts";

const POWERSHELL = fromConda("powershell", "pwsh");

/** What is typed, and what PowerShell must offer. */
const COMPLETIONS = {
  "keelson lease g": "grant",
  "keelson get --write-out=ta": "--write-out=table",
  "keelson get app/t": "app/theme",
  "keelson get 'two w": "'two words'",
};

export const completionPowerShell: Case = {
  name: "completion_powershell",
  about: "the completion script completes commands, flags and keys in PowerShell",
  release: "needs PowerShell",
  needs: [POWERSHELL],
  async run(context) {
    const environment = { ETCDCTL_ENDPOINTS: (await context.start("subject")).endpoint };
    for (const key of ["app/theme", "app/users/1", "two words"]) {
      await executeOrThrow(programPath("etcdctl"), ["put", key, "x"], { environment });
    }
    const script = `
      function keelson { & ${context.settings.subject.split(/\s+/).map(quoted).join(" ")} @args }
      keelson completion powershell | Out-String | Invoke-Expression
      foreach ($line in ${Object.keys(COMPLETIONS).map(quoted).join(", ")}) {
        (TabExpansion2 $line $line.Length).CompletionMatches.CompletionText -join " | "
      }`;
    const args = ["-NoProfile", "-NonInteractive", "-Command", script];
    const { stdout, stderr } = await executeOrThrow(POWERSHELL.path, args, { environment });
    expectEqual("PowerShell's completions", `${Object.values(COMPLETIONS).join("\n")}\n`, stdout + stderr);
  },
};

function quoted(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

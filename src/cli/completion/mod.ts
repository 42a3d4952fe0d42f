/**
 * Completion of command lines for bash, zsh, fish and PowerShell: commands, flags, files, and names fetched from a
 * member (keys, leases, members, users, roles).
 *
 * Knows nothing of what commands do; `Command.completes` and `Flag.completes` declare the candidates for each argument.
 * The scripts only pass the words to the hidden command `__complete` and show what it prints.
 *
 * Invariants
 * 1. Completion never prompts, prints only candidates, and waits at most a second for a member.
 * 2. Keys that a shell could not show in one line are not offered.
 *
 * Read in this order: scripts, bash_line, candidates, names, response.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

const SHELLS = ["bash", "zsh", "fish", "powershell"];

/** Returns `completion` and the hidden command that its scripts call. `root` returns the command tree to complete. */
export function completionCommands(program: string, root: () => Command): readonly Command[] {
  return [{
    name: "completion",
    group: "Utility",
    argumentsUsage: "[bash|zsh|fish|powershell]",
    completes: [SHELLS],
    validArguments: SHELLS,
    summary: "Prints a shell completion script",
    examples: [
      `completion bash > ~/.local/share/bash-completion/completions/${program}`,
      `completion zsh > "\${fpath[1]}/_${program}"`,
      `completion fish > ~/.config/fish/completions/${program}.fish`,
      "completion powershell >> $PROFILE",
    ],
    description: "Prints the script that completes commands, flags, files, keys, leases, members, users\n" +
      "and roles with the Tab key. For the present shell alone:\n\n" +
      `  bash, zsh:   eval "$(${program} completion bash)"\n` +
      `  fish:        ${program} completion fish | source\n` +
      `  PowerShell:  ${program} completion powershell | Out-String | Invoke-Expression`,
    argumentCount: 1,
    run: async ({ console, arguments: [shell] }) => {
      console.out((await import("./scripts.ts")).scriptFor(shell, program));
    },
  }, {
    name: "__complete",
    isHidden: true,
    summary: "Prints candidates for a command line: shell, a dot and the word to complete, the words before it",
    run: async (invocation) => (await import("./response.ts")).respond(root(), invocation),
  }];
}

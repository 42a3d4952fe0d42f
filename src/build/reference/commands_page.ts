import { CLIENT_FLAGS } from "../../connection/mod.ts";
import { type Command, type Flag, flagHead, flagUsage } from "../../terminal/command_line/mod.ts";
import { loadTools } from "../../cli/mod.ts";
import { cell, code, table } from "./markdown.ts";

const { findTool } = await loadTools();

const PROGRAM = "keelson";

export function commandsPage(): string {
  const { subcommands = [] } = findTool(PROGRAM, ["help"])!;
  return `# Commands

Called by the name \`etcdctl\` or \`etcdutl\` (a link will do), the program is that tool, and takes its commands. \`--help\`
behind a command, and \`man keelson-COMMAND\`, say the same as this page.

## Flags of all commands

Each is also an environment variable: \`--endpoints\` is \`ETCDCTL_ENDPOINTS\`. \`--secret-file\` is \`KEELSON_SECRET_FILE\`.

${flagTable(CLIENT_FLAGS)}${subcommands.map((command) => chapter(command, PROGRAM, "##")).join("")}`;
}

/** Returns the sections for a command and its subcommands. */
function chapter(command: Command, parent: string, heading: string): string {
  if (command.isHidden) return "";
  const { summary, description, argumentsUsage, examples = [], flags = [], persistentFlags = [], subcommands = [] } =
    command;
  const name = `${parent} ${command.name}`;
  const usage = subcommands.length > 0 ? "" : `\n\n${code([name, argumentsUsage ?? ""].join(" ").trimEnd())}`;
  // A command with subcommands shows no examples, since each subcommand has its own.
  const shown = subcommands.length > 0
    ? ""
    : `\n\n\`\`\`console\n${examples.map((each) => `$ ${PROGRAM} ${each}\n`).join("")}\`\`\``;
  const own = [...flags, ...persistentFlags].filter(({ isHidden }) => !isHidden);
  const about = (description ?? `${summary}.`).split("\n\n").map((text) =>
    text.startsWith(" ") ? `\`\`\`console\n${text}\n\`\`\`` : cell(text)
  ).join("\n\n");
  return `\n${heading} ${name}${shown}${usage}\n\n${about}\n${own.length === 0 ? "" : `\n${flagTable(own)}`}` +
    subcommands.map((each) => chapter(each, name, `${heading}#`)).join("");
}

function flagTable(flags: readonly Flag[]): string {
  return table(["flag", "meaning"], flags.map((flag) => [code(flagHead(flag)), cell(flagUsage(flag))]));
}

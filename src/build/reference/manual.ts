import { KEELSON_VERSION } from "../../base/version.ts";
import { CLIENT_FLAGS } from "../../connection/mod.ts";
import { type Command, ExitCode, type Flag, flagHead, flagUsage } from "../../terminal/command_line/mod.ts";
import { FLAGS, variableName } from "../../config/mod.ts";
import { loadTools } from "../../cli/mod.ts";
import { entry, paragraph, plain, section, subsection, verbatim } from "./roff.ts";

const { findTool } = await loadTools();

/** A page of the manual's section 1: `man keelson`, and `man keelson-put` or `man keelson put`. */
export interface ManualPage {
  /** The file name, such as "keelson-put.1". */
  readonly name: string;
  readonly text: string;
}

const PROGRAM = "keelson";

const EXIT_CODES: readonly (readonly [code: number, meaning: string])[] = [
  [ExitCode.SUCCESS, "Success."],
  [ExitCode.ERROR, "It failed; standard error says why."],
  [ExitCode.BAD_CONNECTION, "No member was reachable, or authentication failed."],
  [ExitCode.INVALID_INPUT, "txn or watch could not read what was typed."],
  [ExitCode.BAD_FEATURE, "The member has no such feature."],
  [ExitCode.BAD_ARGUMENTS, "The arguments were wrong, and nothing was done."],
];

/** Returns all man pages. They are reproducible: they contain no date, path or other detail of this machine. */
export function manualPages(): ManualPage[] {
  const { subcommands = [], ...root } = findTool(PROGRAM, ["help"])!;
  const commands = subcommands.filter(({ isHidden }) => !isHidden);
  return [overview({ ...root, subcommands: commands }), ...commands.map(commandPage)];
}

function page(name: string, summary: string, body: string): ManualPage {
  const head = `.TH "${plain(name.toUpperCase())}" "1" "" "Keelson ${KEELSON_VERSION}" "Keelson"\n`;
  const title = `${section("Name")}${plain(name)} \\- ${plain(summary)}\n`;
  return { name: `${name}.1`, text: head + title + body };
}

/** Returns the main page, with a member's flags and one line for each command. */
function overview({ summary, examples = [], subcommands = [] }: Command): ManualPage {
  let text = section("Synopsis") +
    `.B ${PROGRAM}\n[flags of a member]\n.br\n.B ${PROGRAM}\n<command> [arguments] [flags]\n` +
    section("Examples") + verbatim(examples.map((example) => `${PROGRAM} ${example}`)) +
    section("Description") +
    paragraph(
      "Without a command it runs a member of an etcd cluster, which keeps its data in default.etcd. Every etcd client " +
        "works with it. Called by the name etcd, etcdctl or etcdutl (a link will do), it is that program.",
    ) +
    section("Commands");
  for (const { name, summary } of subcommands) text += entry(`${PROGRAM}-${name}(1)`, `${summary}.`);
  text += section("Flags of a member") +
    paragraph(
      "They are etcd's. Each is also an environment variable: --data-dir is " +
        `${variableName("data-dir")}. Giving both is an error, and --config-file replaces both.`,
    );
  for (const [group, flags] of Map.groupBy(FLAGS, (flag) => flag.group)) {
    if (group === "") continue;
    text += subsection(group);
    for (const { name, defaultText, help } of flags) {
      text += entry(`--${name}`, defaultText === "" ? help : `${help} Default: ${defaultText}`);
    }
  }
  text += section("Signals") +
    entry("SIGTERM, SIGINT", "The member transfers its leadership and exits.") +
    entry("SIGHUP", "The member reopens its log files and reloads its configuration file.") +
    section("Exit status");
  for (const [code, meaning] of EXIT_CODES) text += entry(String(code), meaning);
  return page(PROGRAM, summary, text);
}

/** Returns the page of one command and its subcommands. */
function commandPage(command: Command): ManualPage {
  const name = `${PROGRAM} ${command.name}`;
  const text = section("Synopsis") + synopsis(command, name) + section("Examples") +
    verbatim(command.examples!.map((example) => `${PROGRAM} ${example}`)) + section("Description") + about(command) +
    options("Flags", [...command.flags ?? [], ...command.persistentFlags ?? []]) +
    (command.subcommands === undefined ? "" : section("Commands")) +
    (command.subcommands ?? []).filter(({ isHidden }) => !isHidden).map((each) => part(each, name)).join("") +
    (command.name === "options" ? options("Flags of all commands", CLIENT_FLAGS) : "") +
    section("See also") + `.BR ${PROGRAM} (1),\n.BR ${PROGRAM}\\-options (1)\n`;
  return page(`${PROGRAM}-${command.name}`, lowerCase(command.summary), text);
}

/** Returns the section of a subcommand on its parent's page. */
function part(command: Command, parent: string): string {
  const name = `${parent} ${command.name}`;
  return subsection(name) + synopsis(command, name) +
    verbatim((command.examples ?? []).map((example) => `${PROGRAM} ${example}`)) + about(command) +
    (command.flags ?? []).filter(isShown).map(flagEntry).join("");
}

function synopsis({ argumentsUsage = "[flags]", subcommands }: Command, name: string): string {
  return `.B ${plain(name)}\n${plain(subcommands === undefined ? argumentsUsage : "<command>")}\n`;
}

function about({ description, summary }: Command): string {
  return (description ?? `${summary}.`).split("\n\n")
    .map((text) => text.startsWith(" ") ? verbatim(text.split("\n")) : paragraph(text.replaceAll("\n", " "))).join("");
}

function options(title: string, flags: readonly Flag[]): string {
  const shown = flags.filter(isShown);
  return shown.length === 0 ? "" : section(title) + shown.map(flagEntry).join("");
}

function isShown({ isHidden }: Flag): boolean {
  return !isHidden;
}

function flagEntry(flag: Flag): string {
  return entry(flagHead(flag), flagUsage(flag));
}

function lowerCase(text: string): string {
  return text[0].toLowerCase() + text.slice(1);
}

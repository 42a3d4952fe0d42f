/** Help of the tools, in the form of Go's cobra, with examples first and no line longer than a terminal. */

import { formatDuration } from "../../base/text/duration.ts";
import type { Command } from "./command.ts";
import type { Flag } from "./flag.ts";

const LINE_WIDTH = 80;
/** A flag's description begins at this column at the latest. After a longer name, it begins on the next line. */
const USAGE_COLUMN_MAX = 36;

/** Returns the `--help` text of the last command in `path`. Paragraphs that begin with a space are not rewrapped. */
export function helpText(path: readonly Command[]): string {
  const command = path[path.length - 1];
  const examples = (command.examples ?? []).map((example) => `  $ ${path[0].name} ${example}\n`);
  const about = (command.description ?? `${command.summary}.`).split("\n\n").map((paragraph) =>
    paragraph.startsWith(" ") ? `${paragraph}\n` : wrapped("", paragraph.replaceAll("\n", " "))
  );
  return [...examples.length === 0 ? [] : [examples.join("")], ...about, usageText(path)].join("\n");
}

/** Returns the part of the help with the usage line, the subcommands and the flags. */
function usageText(path: readonly Command[]): string {
  const root = path[0];
  const command = path[path.length - 1];
  const name = path.map((part) => part.name).join(" ");
  let text = "Usage:\n";
  if (command.run !== undefined) {
    text += wrapped("  ", [name, command.argumentsUsage, "[flags]"].filter((part) => part !== undefined).join(" "));
  }
  const hasSubcommands = (command.subcommands ?? []).length > 0;
  if (hasSubcommands) text += `  ${name} [command]\n${subcommandsText(command)}`;
  const help: Flag = {
    name: "help",
    shorthand: "h",
    kind: "bool",
    usage: `help for ${command.name}`,
  };
  const isRoot = path.length === 1;
  const local = [...(command.flags ?? []), ...(isRoot ? command.persistentFlags ?? [] : []), help];
  text += `\nFlags:\n${flagsText(local)}`;
  const inherited = isRoot ? [] : path.slice(0, -1).flatMap((part) => part.persistentFlags ?? []);
  if (inherited.some((flag) => !flag.isHidden)) text += `\nGlobal Flags:\n${flagsText(inherited)}`;
  if (command.everyday !== undefined) {
    text += `\nThese are the everyday commands. "${name} help all" lists every command.`;
  }
  if (hasSubcommands) text += `\nUse "${name} [command] --help" for more information about a command.\n`;
  if (root.note !== undefined) text += `\n${root.note}\n`;
  return text;
}

/** Returns a line for each listed command, under the heading of its task or group. */
function subcommandsText({ subcommands, everyday }: Command): string {
  const listed = subcommands!.filter(({ isHidden }) => !isHidden);
  const named = (name: string): Command => listed.find((command) => command.name === name)!;
  const groups = everyday === undefined
    ? Map.groupBy(listed, ({ group }) => `${group ?? "Available"} Commands`)
    : new Map(Object.entries(everyday).map(([task, names]) => [task, names.map(named)]));
  const width = Math.max(...listed.map(({ name }) => name.length), 11);
  return [...groups].map(([group, commands]) => {
    const lines = commands.map(({ name, summary }) => wrapped(`  ${name.padEnd(width)} `, summary));
    return `\n${group}:\n${lines.join("")}`;
  }).join("");
}

/** Returns a flag's names and type, such as "-w, --write-out string". */
export function flagHead({ name, shorthand, kind }: Flag): string {
  return `${shorthand === undefined ? "" : `-${shorthand}, `}--${name} ${KIND_NAMES[kind]}`.trimEnd();
}

/** Returns a flag's description and default. */
export function flagUsage(flag: Flag): string {
  return flag.usage + defaultText(flag);
}

/** Lists the visible flags, each with its names, type, description and default. */
export function flagsText(flags: readonly Flag[]): string {
  const shown = flags.filter((flag) => !flag.isHidden).sort((a, b) => a.name < b.name ? -1 : 1);
  return rowsText(shown.map((flag) => {
    return [`  ${flag.shorthand === undefined ? "    " : ""}${flagHead(flag)}`, flagUsage(flag)];
  }));
}

/** Lays out names in one column, and their descriptions beside or below them. */
export function rowsText(rows: readonly (readonly [name: string, meaning: string])[]): string {
  const width = Math.min(USAGE_COLUMN_MAX - 3, Math.max(0, ...rows.map(([name]) => name.length)));
  return rows.map(([name, meaning]) => {
    // A no-break space keeps "(default" and its value on one line.
    const text = meaning.replace("(default ", "(default\u00a0");
    return name.length > width
      ? `${name}\n${wrapped(" ".repeat(width + 3), text)}`
      : wrapped(`${name.padEnd(width)}   `, text);
  }).join("").replaceAll("\u00a0", " ");
}

/** Appends `text` to `head`, wrapped with a hanging indent as wide as `head`. */
function wrapped(head: string, text: string): string {
  let lines = "";
  let line = head;
  for (const word of text.split(" ")) {
    const isFirst = line.length <= head.length;
    if (!isFirst && line.length + 1 + word.length > LINE_WIDTH) {
      lines += `${line}\n`;
      line = " ".repeat(head.length) + word;
    } else {
      line += isFirst ? word : ` ${word}`;
    }
  }
  return `${lines}${line}\n`;
}

const KIND_NAMES: Record<Flag["kind"], string> = {
  bool: "",
  duration: "duration",
  int: "int",
  int64: "int",
  uint64: "uint",
  string: "string",
  strings: "strings",
};

function defaultText({ kind, defaultValue: value }: Flag): string {
  if (!value) return "";
  if (kind === "string") return ` (default ${JSON.stringify(value)})`;
  if (kind === "strings") return ` (default [${(value as string[]).join(",")}])`;
  return ` (default ${kind === "duration" ? formatDuration(value as number) : value})`;
}

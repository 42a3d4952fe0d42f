/**
 * `keelson config`: what a server would start with, and where each value comes from, as a file that `--config-file`
 * takes.
 */
import { formatDuration } from "../base/text/duration.ts";
import { defaultValue, fileKey, type Flag, FLAGS, type FlagValue, type Settings, variableName } from "./flags/mod.ts";

const HEAD = `# The settings that result from these flags, variables or file. Use this text with --config-file.
# Lines that begin with # are defaults.
`;

/** The column at which the comment with a value's source begins. */
const ORIGIN_COLUMN = 60;

export function configText(settings: Settings): string {
  /** The keys of a group are printed together, at the position of the group's first flag. */
  const groups = new Map<string, { lines: string[]; isSet: boolean }>();
  for (const flag of FLAGS) {
    const [head, member] = fileKey(flag.name) ?? [];
    if (head === undefined) continue;
    const group = groups.get(head) ?? { lines: [], isSet: false };
    groups.set(head, group);
    if (member === undefined) group.lines.push(line(flag, head, "", settings));
    else {
      if (group.lines.length === 0) group.lines.push(`${head}:\n`);
      group.lines.push(line(flag, member, "  ", settings));
      group.isSet ||= settings.isSet(flag.name);
    }
  }
  let text = HEAD;
  for (const { lines, isSet } of groups.values()) {
    if (lines.length > 1 && !isSet) lines[0] = `# ${lines[0]}`;
    text += lines.join("");
  }
  return text;
}

function line(flag: Flag, key: string, indent: string, settings: Settings): string {
  const setting = settings.all().find((setting) => setting.flag === flag);
  const value = valueText(flag, setting?.value ?? defaultValue(flag));
  if (setting === undefined) return `# ${indent}${key}: ${value}\n`;
  const origins = {
    flag: `--${flag.name}`,
    environment: variableName(flag.name),
    file: "the file",
    derived: "derived",
  };
  const origin = origins[setting.source];
  if (flag.isSecret) return `# ${indent}${key}: hidden; ${origin}\n`;
  return `${`${indent}${key}: ${value}`.padEnd(ORIGIN_COLUMN)} # ${origin}\n`;
}

/** Formats a value as JSON, which is valid YAML. */
function valueText(flag: Flag, value: FlagValue): string {
  if (flag.kind === "duration" && flag.isOwn) return JSON.stringify(formatDuration(value as number));
  if (flag.kind === "duration") return String(Math.round((value as number) * 1e6));
  if (value instanceof Map) return JSON.stringify([...value].map(([name, isOn]) => `${name}=${isOn}`).join(","));
  if (!Array.isArray(value)) return JSON.stringify(value);
  return flag.kind === "list" ? JSON.stringify(value) : JSON.stringify(value.join(","));
}

import { FLAGS, variableNames } from "../../config/mod.ts";
import { cell, code, table } from "./markdown.ts";

export function settingsPage(): string {
  let text = `# Flags of a member

\`--name=value\` and \`--name value\` are the same, with one dash or two. Each flag is also an environment variable, and a
key of the [configuration file](../configuration.md). Flags marked "live" change on \`SIGHUP\`; flags marked "own" are not
etcd's. Of two variables, the first takes precedence.
`;
  for (const [group, flags] of Map.groupBy(FLAGS, (flag) => flag.group)) {
    if (group === "") continue;
    const rows = flags.map(({ name, defaultText, help, isLive, isOwn, etcdDefault }) => {
      const marks = [
        isLive ? "live" : [],
        isOwn ? "own" : [],
        etcdDefault === undefined ? [] : `etcd: ${code(etcdDefault)}`,
      ];
      const mark = marks.flat().join(", ");
      return [
        code(`--${name}`),
        variableNames(name).map(code).join(", "),
        code(defaultText),
        cell(help.replace(" (not in etcd)", "")) + (mark === "" ? "" : ` (${mark})`),
      ];
    });
    text += `\n## ${group}\n\n${table(["flag", "variable", "default", "meaning"], rows)}`;
  }
  return text;
}

/** The text of `keelson help flags`. */

import { rowsText } from "../../terminal/command_line/mod.ts";
import { FLAGS } from "./table.ts";

const HEAD = `  $ keelson --name m1 --data-dir /var/lib/m1
  $ keelson config --name m1 > m1.yaml
  $ keelson --config-file m1.yaml

Without a command, keelson runs a member; without flags, a durable single member
on localhost. "keelson config" takes the same flags and only prints the
resulting settings and the source of each.

The flags are etcd's: -name and --name are the same, and a value follows as
--name=value or --name value. Every flag has an environment variable (--data-dir
is ETCD_DATA_DIR), which begins with KEELSON_ for the flags marked +, which etcd
does not have. Sizes and durations take units: 8GB, 16MiB, 2s, 7d. On SIGHUP a
member reopens its log files and reloads the flags marked ~ from its
configuration file.
`;

export function helpText(): string {
  const groups = Map.groupBy(FLAGS, ({ group }) => group);
  groups.delete("");
  return HEAD + [...groups].map(([group, flags]) => {
    const rows = flags.map(({ name, defaultText, help, isLive, isOwn }) => {
      const value = defaultText === "" ? "" : ` (default ${defaultText})`;
      return [` ${isLive ? "~" : isOwn ? "+" : " "} --${name}`, help + value] as const;
    });
    return `\n${group}:\n${rowsText(rows)}`;
  }).join("");
}

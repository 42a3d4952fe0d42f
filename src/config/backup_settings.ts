import type { Settings } from "./flags/mod.ts";

/** Flags that a member passes on to its archiver, which has the same defaults. */
const DURATIONS = ["backup-interval", "backup-base-interval", "backup-retention"] as const;

export interface BackupSettings {
  readonly address: string;
  /** For `backup run`. */
  readonly args: readonly string[];
}

/** Undefined: this member does not back itself up. Throws an Error for settings without a place. */
export function readBackup(settings: Settings): BackupSettings | undefined {
  const address = settings.string("backup-to");
  const names = [...DURATIONS, "backup-hold-bytes", "backup-key-file"];
  const set = names.filter((name) => settings.isSet(name));
  if (address === "") {
    if (set.length > 0) throw new Error(`--${set[0]} needs --backup-to`);
    return undefined;
  }
  const isDuration = (name: string) => (DURATIONS as readonly string[]).includes(name);
  const args = set.flatMap((name) => [`--${name}`, `${settings.value(name)}${isDuration(name) ? "ms" : ""}`]);
  return { address, args: ["--to", address, ...args] };
}

import { readFileSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { Settings } from "./flags/mod.ts";

/** Flags that a member passes on to its archiver, which has the same defaults. */
const DURATIONS = ["backup-interval", "backup-base-interval", "backup-retention"] as const;

export interface BackupSettings {
  readonly address: string;
  /** For `backup run`. */
  readonly args: readonly string[];
}

/** Undefined: this member does not back itself up. Throws an Error for settings without a valid URL. */
export function readBackup(settings: Settings): BackupSettings | undefined {
  const written = settings.string("backup-to");
  // Any other relative path may be a bucket without its scheme.
  const address = isAbsolute(written) || /^\.\.?\//.test(written) ? pathToFileURL(written).href : written;
  const names = [...DURATIONS, "backup-hold-bytes", "backup-key-file"];
  const set = names.filter((name) => settings.isSet(name));
  if (address === "") {
    if (set.length > 0) throw new Error(`--${set[0]} needs --backup-to`);
    return undefined;
  }
  const problem = backupUrlProblem(address);
  if (problem !== undefined) throw new Error(`--backup-to: ${problem.replace("\n", ". ")}`);
  const isDuration = (name: string) => (DURATIONS as readonly string[]).includes(name);
  const args = set.flatMap((name) => [`--${name}`, `${settings.value(name)}${isDuration(name) ? "ms" : ""}`]);
  return { address, args: ["--to", address, ...args] };
}

/** Two lines: why no object store has this address, and what to write instead. Undefined if it is valid. */
export function backupUrlProblem(address: string): string | undefined {
  if (/^s3:\/\/[\w.-]+(?:\/|$)|^file:\/\/(?:localhost)?\//.test(address)) return undefined;
  const advice = address === "" || /^[a-z0-9]+:/i.test(address)
    ? "Use s3://bucket/folder, or file:///backups with an absolute path."
    : `Did you mean ${pathToFileURL(resolve(address)).href}?`;
  return `${JSON.stringify(address.replace(/\/\/.*@/, "//"))} is not a backup URL\n${advice}`;
}

/** Throws an Error for a key file with which no backup can be written. The object store may still become available. */
export function checkBackupKey(path: string): void {
  try {
    if (/^[\da-f]{64}$/i.test(readFileSync(path, "latin1").trim())) return;
  } catch (error) {
    throw new Error(`--backup-key-file: ${(error as Error).message}`);
  }
  throw new Error(`--backup-key-file: ${path} holds no key; create one with "openssl rand -hex 32"`);
}

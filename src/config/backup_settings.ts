import { readFile, stat } from "node:fs/promises";
import { isAbsolute, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Settings } from "./flags/mod.ts";

const STAT_MS_MAX = 2000;
const KEY_PATTERN = /^[\da-f]{64}$/;
const URL_PATTERN = /^(?:s3:\/\/[\w.-]+(?:\/|$)|azblob:\/\/[a-z0-9-]+(?:\/[^?]*)?$|file:\/\/(?:localhost)?\/)/;

/** Flags that a member passes on to its archiver, which has the same defaults. */
const DURATIONS = ["backup-interval", "backup-base-interval", "backup-retention"] as const;

export interface BackupSettings {
  readonly address: string;
  /** The absolute path of the encryption key, as suggested commands need it; empty if the backup is not encrypted. */
  readonly keyFile: string;
  /** The arguments for the archiver's command, `backup run`. */
  readonly args: readonly string[];
}

/** Returns undefined if this member does not back itself up. Throws an Error for settings without a valid URL. */
export function readBackup(settings: Settings): BackupSettings | undefined {
  const address = readBackupUrl(settings, "backup-to");
  const names = [...DURATIONS, "backup-hold-bytes", "backup-key-file"];
  const set = names.filter((name) => settings.isSet(name));
  if (address === "") {
    const unused = set.find((name) => name !== "backup-key-file" || settings.string("restore-from") === "");
    if (unused !== undefined) throw new Error(`--${unused} needs --backup-to`);
    return undefined;
  }
  const isDuration = (name: string) => (DURATIONS as readonly string[]).includes(name);
  const args = set.filter((name) => settings.value(name) !== "").flatMap((
    name,
  ) => [`--${name}`, `${settings.value(name)}${isDuration(name) ? "ms" : ""}`]);
  const keyFile = settings.string("backup-key-file");
  return { address, keyFile: keyFile && resolve(keyFile), args: ["--to", address, ...args] };
}

/** Returns the flag's value as a URL, or "" if it is empty. Throws an Error unless it is a backup URL or a path. */
export function readBackupUrl(settings: Settings, flag: "backup-to" | "restore-from"): string {
  const written = settings.string(flag);
  return written && backupUrl(written, (problem) => new Error(`--${flag}: ${problem.replace("\n", ". ")}`));
}

/**
 * Returns the URL of a backup that is given as a URL or a path. For anything else it throws what `errorOf` makes of two
 * lines: the problem, and what to write instead.
 */
export function backupUrl(written: string, errorOf: (problem: string) => Error): string {
  // A relative path must begin with ./ or ../, since anything else may be a bucket name without its scheme.
  const address = isAbsolute(written) || /^\.\.?[/\\]/.test(written) ? pathToFileURL(written).href : written;
  if (URL_PATTERN.test(address)) return address;
  const advice = /^azblob:.*\?/.test(address)
    ? "It takes no query: set AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_SAS_TOKEN instead."
    : /^\s*[a-z0-9]{2,}:/i.test(address)
    ? "Use s3://bucket/folder, azblob://container/folder, or file:///backups with an absolute path."
    : `Did you mean ${pathToFileURL(resolve(address)).href}?`;
  // A password or a SAS token must not reach the log.
  const shown = address.replace(/^([^/]*\/\/).*@/s, "$1").replace(/\?.*/s, "?...");
  throw errorOf(`${JSON.stringify(shown)} is not a backup URL\n${advice}`);
}

/**
 * Rejects if no backup can ever be written. A directory that is missing or on a hung mount is accepted, since it may
 * become usable later.
 */
export async function checkBackupFiles({ address }: BackupSettings, keyFile: string): Promise<void> {
  const check = async (flag: string, findProblem: () => Promise<string | undefined>): Promise<void> => {
    const reason = await findProblem().catch((error: Error) => error.message);
    if (reason !== undefined) throw new Error(`--${flag}: ${reason}`);
  };
  const directoryProblem = async () => {
    const found = stat(fileURLToPath(address)).then((found) => found.isDirectory(), ({ code }) => code !== "ENOTDIR");
    return await Promise.race([found, delay(STAT_MS_MAX, true)]) ? undefined : `${address} is not a directory`;
  };
  if (address.startsWith("file:")) await check("backup-to", directoryProblem);
  if (keyFile === "") return;
  await check("backup-key-file", () => readBackupKeys(keyFile).then(() => undefined));
}

/** Returns the keys of a key file, oldest first, in lowercase. Rejects with an Error that shows no part of a key. */
export async function readBackupKeys(path: string): Promise<string[]> {
  const lines = (await readFile(path, "latin1")).split("\n").map((line) => line.trim().toLowerCase());
  const keys = lines.filter((line) => KEY_PATTERN.test(line));
  if (keys.length === 0) {
    throw new Error(
      `${path} holds no key of 32 bytes in hexadecimal; create one with "openssl rand -hex 32", and put each key on a line of its own`,
    );
  }
  const bad = lines.findIndex((line) => line !== "" && !KEY_PATTERN.test(line));
  if (bad >= 0) throw new Error(`line ${bad + 1} of ${path} is not a key of 32 bytes in hexadecimal (64 digits)`);
  return [...new Set(keys)];
}

/** The store that an address names. */

import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { backupUrlProblem } from "../../config/mod.ts";
import type { Objects } from "../../io/objects.ts";
import { DirectoryObjects, S3Objects, SealedObjects } from "../../io/stores/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { CommandError, ExitCode } from "../../terminal/command_line/mod.ts";

const KEY_SIZE = 32;

/** `keyFile` is empty where nothing is encrypted. Throws a CommandError. */
export function openObjects(
  address: string,
  keyFile: string,
  environment: Readonly<Record<string, string | undefined>>,
): Objects {
  const objects = openPlain(address, environment);
  return keyFile === "" ? objects : new SealedObjects(objects, readKey(keyFile));
}

function openPlain(address: string, environment: Readonly<Record<string, string | undefined>>): Objects {
  const problem = backupUrlProblem(address);
  if (problem !== undefined) throw new CommandError(ExitCode.BAD_ARGUMENTS, problem);
  if (address.startsWith("s3:")) return new S3Objects(address, environment);
  return new DirectoryObjects(systemDisk, resolve(fileURLToPath(address)), randomUUID());
}

function readKey(path: string): Uint8Array {
  let text: string;
  try {
    text = readFileSync(path, "latin1").trim();
  } catch (error) {
    throw new CommandError(ExitCode.ERROR, (error as Error).message);
  }
  if (/^[0-9a-fA-F]{64}$/.test(text)) return Uint8Array.fromHex(text);
  throw new CommandError(
    ExitCode.ERROR,
    `${path} holds no key of ${KEY_SIZE} bytes in hexadecimal\nCreate one with "openssl rand -hex ${KEY_SIZE}", and keep a copy elsewhere.`,
  );
}

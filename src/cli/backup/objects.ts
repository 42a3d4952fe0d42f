/** Opens the object store that a backup URL names. */

import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { backupUrl } from "../../config/mod.ts";
import type { Objects } from "../../io/objects.ts";
import { AzureObjects, DirectoryObjects, S3Objects, SealedObjects } from "../../io/stores/mod.ts";
import { copyOwner, systemDisk } from "../../io/system/mod.ts";
import { badArguments, failed, readInput } from "../../terminal/command_line/mod.ts";

const KEY_SIZE = 32;

/** An empty `keyFile` disables encryption. `onRetry` gets the reason when an outage begins. Throws a CommandError. */
export function openObjects(
  written: string,
  keyFile: string,
  environment: Readonly<Record<string, string | undefined>>,
  onRetry: (reason: string) => void,
): Objects {
  const address = backupUrl(written, badArguments);
  const objects = address.startsWith("s3:")
    ? new S3Objects(address, environment, { onRetry })
    : address.startsWith("azblob:")
    ? new AzureObjects(address, environment, { onRetry })
    : new DirectoryObjects(systemDisk, resolve(fileURLToPath(address)), randomUUID(), shareVerified);
  return keyFile === "" ? objects : new SealedObjects(objects, readKey(keyFile));
}

/** An operator may run `backup verify` as root, and the archiver must still be able to read and remove its records. */
async function shareVerified(parent: string, path: string): Promise<void> {
  if (path.endsWith("/verified") || parent.endsWith("/verified")) await copyOwner(parent, path);
}

function readKey(path: string): Uint8Array {
  const text = readInput(() => readFileSync(path, "latin1").trim());
  if (/^[0-9a-fA-F]{64}$/.test(text)) return Uint8Array.fromHex(text);
  throw failed(
    `${path} holds no key of ${KEY_SIZE} bytes in hexadecimal\nCreate one with "openssl rand -hex ${KEY_SIZE}", and keep a copy elsewhere.`,
  );
}

/** Opens the object store that a backup URL names. */

import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { backupUrl, readBackupKeys } from "../../config/mod.ts";
import type { Objects } from "../../io/objects.ts";
import { AzureObjects, DirectoryObjects, S3Objects, SealedObjects } from "../../io/stores/mod.ts";
import { copyOwner, systemDisk } from "../../io/system/mod.ts";
import { badArguments, failed } from "../../terminal/command_line/mod.ts";

/** `onRetry` gets the reason when an outage begins. Throws a CommandError. */
export function openObjects(
  written: string,
  environment: Readonly<Record<string, string | undefined>>,
  onRetry: (reason: string) => void,
): Objects {
  const address = backupUrl(written, badArguments);
  return address.startsWith("s3:")
    ? new S3Objects(address, environment, { onRetry })
    : address.startsWith("azblob:")
    ? new AzureObjects(address, environment, { onRetry })
    : new DirectoryObjects(systemDisk, resolve(fileURLToPath(address)), randomUUID(), shareVerified);
}

/** Encrypts `objects` with the keys in `keyFile`, unless that is empty. Rejects with a CommandError. */
export async function withKeys(objects: Objects, keyFile: string): Promise<Objects> {
  if (keyFile === "") return objects;
  const keys = await readBackupKeys(keyFile).catch((error: Error) => Promise.reject(failed(error.message)));
  return new SealedObjects(objects, keys);
}

/** An operator may run `backup verify` as root, and the archiver must still be able to read and remove its records. */
async function shareVerified(parent: string, path: string): Promise<void> {
  if (path.endsWith("/verified") || parent.endsWith("/verified")) await copyOwner(parent, path);
}

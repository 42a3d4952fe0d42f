/** Microsoft's emulator of Azure Blob Storage, in memory and on loopback. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  AccountSASPermissions,
  generateAccountSASQueryParameters,
  StorageSharedKeyCredential,
} from "@azure/storage-blob";
import type { Identity } from "../harness/certificates.ts";
import { Process } from "../processes/process.ts";
import { fromNpm } from "../runner/mod.ts";
import type { Context } from "./context.ts";

export const AZURITE = fromNpm("azurite@3.37.0", "azurite-blob");
export const ACCOUNT = "account";
const SAS_LIFETIME_MS = 3_600_000;

export interface Azurite {
  readonly port: number;
  readonly key: string;
  /** A SAS token for the account, with permissions such as "rl". */
  sas(permissions: string): string;
}

/** Creates `container`. With an `identity`, it serves HTTPS, and accepts bearer tokens too. */
export async function startAzurite(context: Context, container: string, identity?: Identity): Promise<Azurite> {
  const port = context.takePort();
  const key = randomBytes(32).toString("base64");
  const file = (name: string, text: string): string => {
    writeFileSync(join(context.directory, name), text);
    return join(context.directory, name);
  };
  const command = [
    ...[AZURITE.path, "--blobHost=127.0.0.1", `--blobPort=${port}`, "--inMemoryPersistence", "--disableTelemetry"],
    ...identity === undefined ? [] : [
      "--oauth=basic",
      `--cert=${file("azurite.pem", identity.certificate)}`,
      `--key=${file("azurite-key.pem", identity.key)}`,
    ],
  ];
  const environment = { AZURITE_ACCOUNTS: `${ACCOUNT}:${key}` };
  await context.adopt(new Process(join(context.directory, "azurite.log")).launch(command, { environment })).listensAt(
    port,
  );
  const sas = (permissions: string): string =>
    generateAccountSASQueryParameters({
      permissions: AccountSASPermissions.parse(permissions),
      services: "b",
      resourceTypes: "co",
      expiresOn: new Date(Date.now() + SAS_LIFETIME_MS),
    }, new StorageSharedKeyCredential(ACCOUNT, key)).toString();
  const url = `${identity ? "https" : "http"}://127.0.0.1:${port}/${ACCOUNT}/${container}?restype=container&${
    sas("cw")
  }`;
  const created = await fetch(url, { method: "PUT", tls: { rejectUnauthorized: false } });
  if (!created.ok) throw new Error(`Azurite has not created the container: ${await created.text()}`);
  return { port, key, sas };
}

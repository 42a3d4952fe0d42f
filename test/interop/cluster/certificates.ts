/** A CA with one server and one client certificate, as files in a directory, and the flags that use them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";

/** `users`: the names of further client certificates. `hosts`: the server's addresses besides the loopback address. */
export async function writeCertificates(
  directory: string,
  users: readonly string[] = [],
  hosts: readonly string[] = [],
): Promise<void> {
  const authority = await Authority.create("authority");
  writeIdentity(directory, "server", await authority.issue("server", { names: [...new Set(["127.0.0.1", ...hosts])] }));
  for (const name of ["client", ...users]) writeIdentity(directory, name, await authority.issue(name));
  writeFileSync(join(directory, "ca.crt"), authority.certificate);
}

export function writeIdentity(directory: string, name: string, { certificate, key }: Identity): void {
  writeFileSync(join(directory, `${name}.crt`), certificate);
  writeFileSync(join(directory, `${name}.key`), key);
}

/** Flags that require mTLS on the client port, or on the peer port with the prefix "peer-". */
export function serverTlsFlags(directory: string, prefix: "" | "peer-" = "", identity = "server"): string[] {
  const files = { "cert-file": `${identity}.crt`, "key-file": `${identity}.key`, "trusted-ca-file": "ca.crt" };
  const flags = Object.entries(files).flatMap(([flag, name]) => [`--${prefix}${flag}`, join(directory, name)]);
  return [...flags, `--${prefix}client-cert-auth`];
}

export function clientTlsFlags(directory: string): string[] {
  const file = (name: string) => join(directory, name);
  return ["--cacert", file("ca.crt"), "--cert", file("client.crt"), "--key", file("client.key")];
}

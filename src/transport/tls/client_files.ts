/** The TLS files of a client, which are reloaded when they change, as a member's are. */

import type { Logger } from "../../io/log.ts";
import { warningOfBroken, watchCaBundle, watchKeyPair } from "./pem_files.ts";
import { systemCas } from "./system_cas.ts";
import { verifyServer } from "./verification.ts";

/** The PEM texts follow their files, so read them for each connection, and do not copy this object. */
export interface ClientFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  verify(certificates: readonly Uint8Array[], host: string): void;
}

/** An empty path means that the file is not configured; `ca` is then `defaultCa`. Throws if a file cannot be used. */
export function watchClientFiles(
  paths: { readonly certificateFile: string; readonly keyFile: string; readonly caFile: string },
  log: Pick<Logger, "warn">,
  defaultCa?: string,
): ClientFiles {
  const pair = watchKeyPair(paths.certificateFile, paths.keyFile, warningOfBroken(log));
  // Like etcdctl, a client still trusts the other CAs of a bundle in which one is cut short.
  const cas = watchCaBundle(paths.caFile, warningOfBroken(log), true);
  return {
    get ca() {
      return cas?.current.bundle ?? defaultCa;
    },
    get cert() {
      return pair?.current.certificate;
    },
    get key() {
      return pair?.current.key;
    },
    verify: (certificates, host) => verifyServer(cas?.current.bundle ?? systemCas().join("\n"), certificates, host),
  };
}

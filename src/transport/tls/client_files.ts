/** The TLS files of a client, which are reloaded when they change, as a member's are. */

import type { Logger } from "../../io/log.ts";
import type { WatchedFiles } from "../../io/watched/mod.ts";
import { type CaBundle, type KeyPair, warningOfBroken, watchCaBundle, watchKeyPair } from "./pem_files.ts";
import { LENIENT } from "./pem_reading.ts";
import { systemCas } from "./system_cas.ts";
import { verifyServer } from "./verification.ts";

/** The PEM texts follow their files, so read them for each connection, and do not copy this object. */
export interface ClientFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  verify(certificates: readonly Uint8Array[], host: string): void;
}

/** An empty path means that the file is not configured. */
export interface ClientPaths {
  readonly certificateFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /**
   * Whether the caller adds other CAs, so that `caFile` may hold none. Otherwise no server could be trusted, and the
   * runtime would take an empty `ca` for its built-in CAs.
   */
  readonly hasOtherCas?: boolean;
}

/** Reads the files as etcdctl does. Without `caFile`, `ca` is `defaultCa`. Throws if a file cannot be used. */
export function watchClientFiles(paths: ClientPaths, log: Pick<Logger, "warn">, defaultCa?: string): ClientFiles {
  const pair = watchKeyPair(paths.certificateFile, paths.keyFile, warningOfBroken(log), { reading: LENIENT });
  const cas = watchCaBundle(paths.caFile, warningOfBroken(log), { reading: LENIENT, mayBeEmpty: paths.hasOtherCas });
  return clientFilesOf(pair, cas, () => defaultCa);
}

export function clientFilesOf(
  pair: WatchedFiles<KeyPair> | undefined,
  cas: WatchedFiles<CaBundle> | undefined,
  defaultCa: () => string | undefined,
): ClientFiles {
  return {
    get ca() {
      return cas?.current.bundle ?? defaultCa();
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

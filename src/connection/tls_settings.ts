/** The TLS of a client: from PEM files, or from the cluster secret. */

import type { Logger } from "../io/log.ts";
import { badArguments } from "../terminal/command_line/mod.ts";
import type { ClientPaths, Secrets } from "../transport/tls/mod.ts";
import { speaksTls } from "./endpoint.ts";

export interface TlsSettings {
  /** Set if `ca` is derived from a cluster secret. `isRoot` is true if `cert` is derived from it too. */
  readonly secret?: { readonly file: string; readonly isRoot: boolean };
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  /** The name for which a server's certificate must be valid. Default: the endpoint's host. */
  readonly serverName?: string;
  /**
   * Verifies a server's certificate chain by Go's rules, as etcdctl does. It is called for a chain that the runtime has
   * refused or that uses SHA-1.
   */
  verify?(certificates: readonly Uint8Array[], host: string): void | Promise<void>;
}

/**
 * Returns the settings of the PEM files at these paths, which may be empty. The result follows changes of the files, so
 * do not copy it. Rejects with a CommandError, but ignores invalid contents if none of the `endpoints` uses TLS.
 */
export async function tlsOf(
  paths: ClientPaths,
  endpoints: readonly string[],
  log: Pick<Logger, "warn">,
): Promise<TlsSettings> {
  const { PemError, watchClientFiles } = await import("../transport/tls/mod.ts");
  try {
    return watchClientFiles(paths, log);
  } catch (error) {
    if (error instanceof PemError && !endpoints.some((one) => speaksTls(one, true))) return {};
    const { code, path, message } = error as NodeJS.ErrnoException;
    const text = code === "ENOENT" ? `open ${path}: no such file or directory` : message;
    throw badArguments(text);
  }
}

/**
 * Returns the TLS settings of a client that holds the cluster secret. It trusts the derived CAs, and is `root` by
 * certificate.
 *
 * `ca`, `cert` and `key` of the result follow certificate renewals and changes of the file, so read them for each
 * connection. The CAs of `given` are trusted as well, and its certificate replaces root's. `inUse` are the secrets, if the
 * file has been read already. Throws a CommandError if the file cannot be used.
 */
export async function secretTls(
  file: string,
  given?: TlsSettings,
  log: Pick<Logger, "warn"> = { warn() {} },
  inUse?: Secrets,
): Promise<TlsSettings> {
  const { SecretCredentials, verifyServer } = await import("../transport/tls/mod.ts");
  const identity = { file, commonName: "root", hosts: [], inUse };
  const quiet: Pick<Logger, "info" | "warn"> = { info() {}, warn: (text, fields) => log.warn(text, fields) };
  const credentials = await SecretCredentials.open(identity, "caller", quiet).catch((error: Error) => {
    throw badArguments(error.message);
  });
  const bundle = (): string => credentials.current.bundle + (given?.ca ?? "");
  return {
    secret: { file, isRoot: given?.cert === undefined },
    serverName: given?.serverName,
    get ca() {
      return bundle();
    },
    get cert() {
      return given?.cert ?? credentials.current.pair.certificate;
    },
    get key() {
      return given?.key ?? credentials.current.pair.key;
    },
    verify: async (certificates, host) => {
      await credentials.followServer((bundle) => verifyServer(bundle, certificates, host));
      return verifyServer(bundle(), certificates, host);
    },
  };
}

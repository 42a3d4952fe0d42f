/** The TLS of a client: from PEM files, or from the cluster secret. */

import { CommandError, ExitCode } from "../terminal/command_line/mod.ts";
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
  verify?(certificates: readonly Uint8Array[], host: string): Promise<void>;
}

/**
 * Reads the PEM files at these paths, which may be empty. Returns undefined if no argument asks for TLS. Throws a
 * CommandError.
 */
export function tlsOf(
  cert: string,
  key: string,
  cacert: string,
  serverName: string,
  isInsecure: boolean,
): TlsSettings | undefined {
  if ((cert === "") !== (key === "")) {
    throw new CommandError(
      ExitCode.BAD_ARGUMENTS,
      `KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`,
    );
  }
  if (cert === "" && cacert === "" && serverName === "" && isInsecure) return undefined;
  const ca = cacert === "" ? undefined : readPem(cacert);
  return {
    ca,
    async verify(certificates, host) {
      const { systemCas, verifyServer } = await import("../transport/tls/mod.ts");
      verifyServer(ca ?? systemCas().join("\n"), certificates, host);
    },
    cert: cert === "" ? undefined : readPem(cert),
    key: key === "" ? undefined : readPem(key),
    ...serverName === "" ? {} : { serverName },
  };
}

/**
 * Throws a CommandError if an endpoint would be sent a client certificate that the runtime cannot load: the connection
 * would be retried in vain until the timeout. `prefix` is put before the flag names in the error message.
 */
export async function checkKeyPair(
  tls: TlsSettings | undefined,
  endpoints: readonly string[],
  prefix: string = "--",
): Promise<void> {
  if (tls?.cert === undefined || tls.secret?.isRoot || !endpoints.some((one) => speaksTls(one, true))) return;
  const { createSecureContext } = await import("node:tls");
  try {
    createSecureContext({ cert: tls.cert, key: tls.key });
  } catch (error) {
    throw new CommandError(
      ExitCode.BAD_ARGUMENTS,
      (error as NodeJS.ErrnoException).code?.endsWith("_MISMATCH")
        ? `the private key in ${prefix}key does not match the certificate in ${prefix}cert`
        : `${prefix}cert must hold a certificate, and ${prefix}key its unencrypted private key, both in PEM`,
    );
  }
}

function readPem(path: string): string {
  try {
    return process.getBuiltinModule("node:fs").readFileSync(path, "utf8");
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === "ENOENT";
    throw new CommandError(
      ExitCode.BAD_ARGUMENTS,
      isMissing ? `open ${path}: no such file or directory` : (error as Error).message,
    );
  }
}

/**
 * Returns the TLS settings of a client that holds the cluster secret. It trusts the derived CAs, and is `root` by
 * certificate.
 *
 * `ca`, `cert` and `key` of the result follow certificate renewals and changes of the file, so read them for each
 * connection. The CAs of `given` are trusted as well, and its certificate replaces root's. Throws a CommandError if the
 * file cannot be used.
 */
export async function secretTls(
  file: string,
  given?: TlsSettings,
  warn: (text: string, fields?: Record<string, unknown>) => void = () => {},
): Promise<TlsSettings> {
  const { SecretCredentials, verifyServer } = await import("../transport/tls/mod.ts");
  const identity = { file, commonName: "root", hosts: [] };
  const credentials = await SecretCredentials.open(identity, "caller", { info() {}, warn }).catch((error: Error) => {
    throw new CommandError(ExitCode.BAD_ARGUMENTS, error.message);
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

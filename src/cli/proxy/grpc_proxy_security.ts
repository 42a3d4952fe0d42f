/** The gRPC proxy's TLS settings, for connections from clients and to members. */

import { resolve } from "node:path";
import type { TlsOptions } from "../../client/grpc/mod.ts";
import { openSslCiphers, Security, type SecurityOptions, warnOfUnsupportedSuites } from "../../transport/tls/mod.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";
import type { ProcessLogger } from "../../observability/log/mod.ts";
import { ownCertificate } from "../../server/mod.ts";

const NOTHING: SecurityOptions = {
  certificateFile: "",
  keyFile: "",
  clientCertificateFile: "",
  clientKeyFile: "",
  caFile: "",
  requiresCertificate: false,
  revocationFile: "",
  commonNames: [],
  hostNames: [],
  checksAddresses: false,
  isSelfSigned: false,
  versionMin: "1.2",
  versionMax: "1.3",
  ciphers: undefined,
};

/** Returns undefined if clients are served without TLS. Rejects with an Error for the operator. */
export async function clientSecurity(
  flags: FlagValues,
  hosts: readonly string[],
  log: ProcessLogger,
): Promise<Security | undefined> {
  let files = { certificateFile: flags.string("cert-file"), keyFile: flags.string("key-file") };
  const caFile = flags.string("trusted-ca-file");
  if (files.certificateFile === "" && files.keyFile === "" && caFile === "") {
    if (!flags.boolean("auto-tls")) return undefined;
    const directory = resolve(flags.string("data-dir"), "fixtures", "proxy");
    files = await ownCertificate(directory, hosts, Number(flags.integer("self-signed-cert-validity")), log);
  } else if (files.certificateFile === "" && files.keyFile === "") {
    throw new Error(`cannot listen on TLS for ${flags.string("listen-addr")}: KeyFile and CertFile are not presented`);
  }
  const suites = flags.strings("listen-cipher-suites");
  const ciphers = suites.length === 0 ? undefined : openSslCiphers(suites);
  warnOfUnsupportedSuites(suites, log);
  const security = new Security(
    {
      ...NOTHING,
      ...files,
      caFile,
      revocationFile: flags.string("client-crl-file"),
      versionMin: flags.string("tls-min-version") === "TLS1.3" || ciphers === "" ? "1.3" : "1.2",
      versionMax: flags.string("tls-max-version") === "TLS1.2" ? "1.2" : "1.3",
      ciphers: ciphers || undefined,
    },
    log,
    "client",
  );
  security.watchFiles();
  return security;
}

export interface MemberSecurity {
  readonly security: Security;
  /** The TLS options of the gRPC transport. Changed certificate files take effect with the next connection. */
  readonly options: TlsOptions;
  /** The flags ask for TLS even where an endpoint names no scheme. */
  readonly isAsked: boolean;
}

/** Returns the TLS settings for connections to members. Throws an Error with a message for the operator. */
export function memberSecurity(flags: FlagValues, log: ProcessLogger): MemberSecurity {
  const skipsVerification = flags.boolean("insecure-skip-tls-verify");
  const [certificateFile, keyFile, caFile] = ["cert", "key", "cacert"].map((name) => flags.string(name));
  const files = { certificateFile, keyFile, caFile: skipsVerification ? "" : caFile, isLenient: true };
  const security = new Security({ ...NOTHING, ...files, isSelfSigned: skipsVerification }, log, "peer");
  if (skipsVerification) {
    log.warn(
      "--insecure-skip-tls-verify was given, this grpc proxy process skips authentication of etcd server TLS " +
        "certificates. This option should be enabled only for testing purposes.",
    );
  }
  // Members treat the common name as a user name, so all clients of the proxy would act as that user.
  const name = security.commonName;
  if (name !== "") throw new Error(`cert has non empty Common Name (${name}): ${certificateFile}`);
  return {
    security,
    options: Object.assign(security.clientFiles(), { skipsVerification }),
    isAsked: skipsVerification || certificateFile !== "" || caFile !== "",
  };
}

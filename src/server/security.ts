/** Loads or generates the certificates of the client port and the peer port, before any socket is opened. */

import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { isWildcardHost } from "../base/addresses.ts";
import { utf8 } from "../base/bytes.ts";
import { writeAtomically } from "../io/atomic_file.ts";
import { type Logger, silentLogger } from "../io/log.ts";
import { isSecureScheme } from "../io/net.ts";
import { systemClock, systemDisk } from "../io/system/mod.ts";
import type { ClusterMember, MemberUrl } from "../cluster/membership/mod.ts";
import {
  type Expiry,
  exposureOf,
  makeCertificate,
  type RefusedHandshake,
  Security,
  warnOfUnsupportedSuites,
} from "../transport/tls/mod.ts";
import { CERTIFICATES_DIRECTORY_NAME } from "../storage/data_directory.ts";
import type { Config, PortSecurity } from "../config/mod.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";

export interface ServerSecurity {
  /** Undefined where no client URL asks for TLS. */
  readonly client: Security | undefined;
  /** Always set, because calls to other members may need TLS even if this member listens in cleartext. */
  readonly peer: Security;
}

/** Throws an Error that names the file or flag if TLS cannot be set up as configured. */
export async function openSecurity(
  config: Config,
  log: ProcessLogger,
  onRefused?: (refused: RefusedHandshake) => void,
): Promise<ServerSecurity> {
  const clientUrls = clientUrlsOf(config);
  const client = await withCertificate(config.clientSecurity, "client", clientUrls, config, log);
  const peer = await withCertificate(config.peerSecurity, "peer", config.listenPeerUrls, config, log);
  warnOfUnsupportedSuites(client.cipherSuites, log);
  tellOfIgnored(client, clientUrls, "client", log);
  tellOfIgnored(peer, config.listenPeerUrls, "peer", log);
  const security = await openPorts(config, client, peer, log, onRefused);
  security.client?.watchFiles();
  security.peer.watchFiles();
  security.client?.checkOwnCertificates(secureHosts(config.advertiseClientUrls));
  if (config.listenPeerUrls.some(({ scheme }) => isSecureScheme(scheme))) {
    security.peer.checkOwnCertificates(secureHosts(config.initialAdvertisePeerUrls));
  }
  if (config.secretFile !== "") tellOfSecret(config, security, log);
  return security;
}

/** Returns why a start would refuse the TLS settings or their files, if it would. It generates no certificate. */
export async function securityProblem(config: Config, { readsFiles = true } = {}): Promise<string | undefined> {
  const planned = (options: PortSecurity, port: "client" | "peer"): PortSecurity => {
    if (!generatesCertificate(options)) return options;
    requireValidity(config.selfSignedCertValidity);
    return asSelfSigned(options, port, silentLogger);
  };
  try {
    const [client, peer] = [planned(config.clientSecurity, "client"), planned(config.peerSecurity, "peer")];
    if (!readsFiles) checkSettings(config, client, peer);
    else for (const port of Object.values(await openPorts(config, client, peer, silentLogger))) port?.close();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Reads the files of both ports. Throws if one is unusable, or if a URL with TLS has no certificate. */
async function openPorts(
  config: Config,
  client: PortSecurity,
  peer: PortSecurity,
  log: Logger,
  onRefused?: (refused: RefusedHandshake) => void,
): Promise<ServerSecurity> {
  checkSettings(config, client, peer);
  return {
    client: hasClientTls(config) ? await Security.open(client, log, "client", onRefused) : undefined,
    peer: await Security.open(peer, log, "peer", onRefused),
  };
}

function hasClientTls(config: Config): boolean {
  return [...clientUrlsOf(config), ...config.listenMetricsUrls].some(({ scheme }) => isSecureScheme(scheme));
}

/** Makes the checks that need no file. */
function checkSettings(config: Config, client: PortSecurity, peer: PortSecurity): void {
  requireCertificates(config, client, peer);
  if (hasClientTls(config)) Security.checkOptions(client);
  Security.checkOptions(peer);
}

function requireValidity(years: number): void {
  if (years === 0) throw new Error("selfSignedCertValidity is invalid,it should be greater than 0");
}

function requireCertificates(config: Config, client: PortSecurity, peer: PortSecurity): void {
  for (const url of config.listenPeerUrls) {
    if (!isSecureScheme(url.scheme) || hasCertificate(peer)) continue;
    throw new Error(`cannot listen on TLS for ${url.text}: KeyFile and CertFile are not presented`);
  }
  for (const url of clientUrlsOf(config)) {
    if (!isSecureScheme(url.scheme) || hasCertificate(client)) continue;
    throw new Error(
      `TLS key/cert (--cert-file, --key-file) must be provided for client url ${url.text} with HTTPS scheme`,
    );
  }
  if (config.listenMetricsUrls.some(({ scheme }) => isSecureScheme(scheme)) && !hasCertificate(client)) {
    throw new Error("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url");
  }
}

function clientUrlsOf({ listenClientUrls, listenClientHttpUrls }: Config): MemberUrl[] {
  return [...listenClientUrls, ...listenClientHttpUrls];
}

/**
 * Returns the expiry of each file on which a verified connection may depend. No peer verifies a generated certificate,
 * but a client can use it as its CA.
 */
export function expiriesOf(
  { client, peer }: ServerSecurity,
  { listenPeerUrls }: Config,
  members: readonly ClusterMember[],
): Expiry[] {
  const urls = [...listenPeerUrls.map(({ text }) => text), ...members.flatMap(({ peerUrls }) => peerUrls)];
  const arePeersVerified = !peer.options.isSelfSigned && urls.some((url) => /^(?:https|unixs):/i.test(url));
  return [...client?.expiries() ?? [], ...arePeersVerified ? peer.expiries() : []];
}

function hasCertificate({ certificateFile, secret, isSelfSigned }: PortSecurity): boolean {
  return certificateFile !== "" || secret !== undefined || isSelfSigned;
}

function generatesCertificate({ isAuto, certificateFile, keyFile }: PortSecurity): boolean {
  return isAuto && certificateFile === "" && keyFile === "";
}

function tellOfSecret(config: Config, { client, peer }: ServerSecurity, log: ProcessLogger): void {
  const { secretFile: path, listenPeerUrls, listenClientUrls, listenClientHttpUrls } = config;
  log.info("derived certificates from the secret file", {
    path,
    "peer-cas": peer.derivedCaNames,
    "client-cas": client?.derivedCaNames ?? [],
  });
  const exposure = exposureOf(path);
  if (exposure !== undefined) log.warn(exposure, { path });
  for (const { scheme, text } of [...listenPeerUrls, ...listenClientUrls, ...listenClientHttpUrls]) {
    if (scheme !== "http") continue;
    log.warn("the secret does not protect this URL; remove it once the cluster has adopted the secret", { url: text });
  }
}

function secureHosts(urls: readonly MemberUrl[]): string[] {
  return urls.filter(({ scheme, host }) => scheme === "https" && !isWildcardHost(host)).map(({ host }) => host);
}

function tellOfIgnored(
  { certificateFile, requiresCertificate }: PortSecurity,
  urls: readonly MemberUrl[],
  port: "client" | "peer",
  log: ProcessLogger,
): void {
  const scheme = port === "client" ? "http or unix" : "HTTP";
  const flag = port === "client" ? "--client-cert-auth" : "--peer-client-cert-auth";
  for (const url of urls) {
    if (isSecureScheme(url.scheme)) continue;
    const fields = { [`${port}-url`]: url.text };
    if (certificateFile !== "") {
      log.warn(`scheme is ${scheme} while key and cert files are present; ignoring key and cert files`, fields);
    }
    if (requiresCertificate) {
      log.warn(`scheme is ${scheme} while ${flag} is enabled; ignoring client cert auth for this URL`, fields);
    }
  }
}

/** With auto TLS, adds a self-signed certificate to the options. It is kept in the data directory. */
async function withCertificate(
  options: PortSecurity,
  port: "client" | "peer",
  urls: readonly MemberUrl[],
  { dataDir, selfSignedCertValidity }: Config,
  log: ProcessLogger,
): Promise<PortSecurity> {
  if (!generatesCertificate(options)) {
    if (options.isAuto) log.warn(`ignoring ${port} auto TLS since certs given`);
    return options;
  }
  requireValidity(selfSignedCertValidity);
  const hosts = urls.map(({ host }) => host);
  const { certificateFile, keyFile } = await ownCertificate(
    resolve(dataDir, CERTIFICATES_DIRECTORY_NAME, port),
    hosts,
    selfSignedCertValidity,
    log,
  );
  log.info("serving a self-signed certificate", {
    port,
    "cert-file": certificateFile,
    "sha256-fingerprint": new X509Certificate(readFileSync(certificateFile)).fingerprint256,
  }, "notable");
  return {
    ...asSelfSigned(options, port, log),
    certificateFile,
    keyFile,
    clientCertificateFile: certificateFile,
    clientKeyFile: keyFile,
  };
}

function asSelfSigned(options: PortSecurity, port: "client" | "peer", log: Logger): PortSecurity {
  return { ...(port === "peer" ? withoutPeerVerification(options, log) : options), isSelfSigned: true };
}

/** Returns the files of a self-signed certificate. If they are missing, generates one for `hosts` and `years`. */
export async function ownCertificate(
  directory: string,
  hosts: readonly string[],
  years: number,
  log: ProcessLogger,
): Promise<Pick<PortSecurity, "certificateFile" | "keyFile">> {
  const certificateFile = join(directory, "cert.pem");
  const keyFile = join(directory, "key.pem");
  if (!existsSync(certificateFile) || !existsSync(keyFile)) {
    log.warn("automatically generate certificates", { directory, years });
    const named = [...new Set(hosts)].filter((host) => host !== "");
    const made = await makeCertificate(named, years, systemClock.wallMs());
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    await writeAtomically(systemDisk, keyFile, `${keyFile}.new`, utf8(made.key));
    await writeAtomically(systemDisk, certificateFile, `${certificateFile}.new`, utf8(made.certificate));
  }
  return { certificateFile, keyFile };
}

/**
 * Drops the options that verify peer certificates. No CA has signed auto TLS certificates, so the members could
 * otherwise never connect. etcd drops the same options, but silently.
 */
function withoutPeerVerification(options: PortSecurity, log: Logger): PortSecurity {
  const { requiresCertificate, caFile, revocationFile, commonNames, hostNames } = options;
  const hasNames = commonNames.length > 0 || hostNames.length > 0;
  if (!requiresCertificate && caFile === "" && revocationFile === "" && !hasNames) return options;
  log.warn(
    "--peer-auto-tls: peers are not authenticated, so any host that reaches the peer port can act as a member; " +
      "ignoring --peer-client-cert-auth, --peer-trusted-ca-file, --peer-crl-file and --peer-cert-allowed-*",
  );
  return {
    ...options,
    requiresCertificate: false,
    caFile: "",
    revocationFile: "",
    commonNames: [],
    hostNames: [],
  };
}

/** Certificates with their keys, and CAs, in PEM files. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContextOptions } from "node:tls";
import { attempt } from "../../base/errors/attempt.ts";
import { type PemBlock, pemBlocksIn } from "../../base/tls/pem.ts";
import type { Logger } from "../../io/log.ts";
import { type Certificate, readCertificate } from "./certificate.ts";
import { type PemReading, STRICT } from "./pem_reading.ts";
import { type FileContents, type OnBroken, WatchedFiles } from "../../io/watched/mod.ts";

export interface KeyPair {
  /** The certificate in PEM, optionally followed by intermediate CAs. */
  readonly certificate: string;
  readonly key: string;
  /** The parsed leaf certificate, which is the first one in `certificate`. */
  readonly own: Certificate;
}

/** An unusable PEM file. The message tells the operator what to fix, in Go's wording if Go has the same error. */
export class PemError extends Error {
  override name = "PemError";
}

/** Returns the handler that logs a changed TLS file which cannot be used. */
export function warningOfBroken(log: Pick<Logger, "warn">): OnBroken {
  return (paths, error) =>
    log.warn("cannot load a changed TLS file; its previous contents stay in use", { paths, error });
}

interface PemOptions {
  readonly reading?: PemReading;
  readonly contents?: FileContents | undefined;
}

interface KeyPairOptions extends PemOptions {
  /** Throws if the leaf certificate does not suit its purpose. */
  readonly check?: (own: Certificate) => void;
}

/** Throws if only one of the paths is empty. */
export function requirePair(certificatePath: string, keyPath: string): void {
  if ((certificatePath === "") !== (keyPath === "")) {
    throw new Error(`KeyFile and CertFile must both be present[key: ${keyPath}, cert: ${certificatePath}]`);
  }
}

/** Returns undefined if both paths are empty. Throws if only one is, or if a file cannot be used. */
export function watchKeyPair(
  certificatePath: string,
  keyPath: string,
  onBroken: OnBroken,
  { reading = STRICT, contents, check }: KeyPairOptions = {},
): WatchedFiles<KeyPair> | undefined {
  requirePair(certificatePath, keyPath);
  if (certificatePath === "") return undefined;
  const read = ([certificateFile, keyFile]: readonly Uint8Array[]): KeyPair => {
    const certificate = reading.chain(textOf(certificateFile));
    const key = reading.key(textOf(keyFile));
    const [first] = certificatesIn(certificate);
    if (first === undefined) {
      throw new PemError(`tls: failed to find any PEM data in certificate input (${certificatePath})`);
    }
    // The runtime's error is discarded, because its message may quote the key.
    const isOfKey = attempt(() => new X509Certificate(first).checkPrivateKey(createPrivateKey(key)));
    if (isOfKey === undefined) throw new PemError(`tls: failed to parse private key (${keyPath})`);
    if (!isOfKey) throw new PemError(`tls: private key does not match public key (${keyPath}, ${certificatePath})`);
    checkUsable({ cert: certificate, key }, certificatePath);
    checkComplete(certificate, certificatePath);
    const own = readCertificate(first);
    check?.(own);
    return { certificate, key, own };
  };
  return new WatchedFiles([certificatePath, keyPath], read, onBroken, { contents });
}

export interface CaBundle {
  /** The CA certificates in PEM. */
  readonly bundle: string;
  readonly certificates: readonly Certificate[];
}

interface CaBundleOptions extends PemOptions {
  readonly mayBeEmpty?: boolean;
}

/** Returns undefined if the path is empty. Throws if the file cannot be used. */
export function watchCaBundle(
  path: string,
  onBroken: OnBroken,
  { reading = STRICT, mayBeEmpty = false, contents }: CaBundleOptions = {},
): WatchedFiles<CaBundle> | undefined {
  if (path === "") return undefined;
  const read = ([file]: readonly Uint8Array[]): CaBundle => {
    const bundle = reading.bundle(textOf(file));
    const certificates = attempt(() => certificatesIn(bundle).map(readCertificate));
    if (certificates === undefined) throw new PemError(`a certificate in ${path} is damaged`);
    if (certificates.length > 0) checkUsable({ ca: bundle }, path);
    else if (!mayBeEmpty) throw new PemError(`no CA certificate in ${path}`);
    checkComplete(bundle, path);
    return { bundle, certificates };
  };
  return new WatchedFiles([path], read, onBroken, { contents });
}

/**
 * Checks that the runtime accepts the file. It is stricter than our parser, especially about content after the first
 * certificate, and would otherwise fail each client's handshake.
 */
function checkUsable(options: SecureContextOptions, path: string): void {
  try {
    createSecureContext(options);
  } catch (error) {
    throw new PemError(`a certificate in ${path} cannot be used: ${(error as Error).message}`);
  }
}

/** Refuses a half-written file. The runtime would use it without its last certificate. */
function checkComplete(text: string, path: string): void {
  if (certificateBlocksIn(text).some((block) => block.text === undefined)) {
    throw new PemError(`${path} ends within a certificate`);
  }
}

/** Every complete certificate of a PEM text, in DER. */
export function certificatesIn(text: string): Uint8Array[] {
  return certificateBlocksIn(text).filter((block) => block.text !== undefined).map(({ der, hasHeaders }) => {
    if (der === undefined || hasHeaders) throw new PemError("a PEM certificate is not valid base64");
    return der;
  });
}

function certificateBlocksIn(text: string): PemBlock[] {
  return pemBlocksIn(text).filter(({ label }) => label === "CERTIFICATE");
}

/** The common name of every certificate of a PEM text. */
export function commonNamesIn(text: string): string[] {
  return certificatesIn(text).map((der) => readCertificate(der).commonName);
}

function textOf(file: Uint8Array): string {
  return new TextDecoder().decode(file);
}

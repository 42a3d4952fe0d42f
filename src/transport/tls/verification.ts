/**
 * Certificate chain verification by the rules of Go's crypto/x509, for which the certificates of etcd's users were
 * made.
 *
 * The runtime proves that the other side holds the key of its certificate, and checks single signatures for us. Its own
 * chain verification refuses much that Go accepts: an intermediate CA or a leaf as trust anchor, a bundle with an
 * expired and a renewed copy of a CA, two CAs with one subject, IP name constraints. It follows a single path; Go tries
 * all.
 *
 * As in Go, every path is tried, so a bundle may hold both an expired CA and its renewal. A CA's extended key usages,
 * path length and name constraints apply to everything below it. Host names match SANs, never the common name, and
 * SHA-1 signatures are refused.
 */

import { attempt } from "../../base/errors/attempt.ts";
import { latin1 } from "../../base/bytes.ts";
import { timeText } from "../../base/text/time_text.ts";
import { type ChainRequest, TlsError } from "../../io/net.ts";
import { ChainCertificate } from "./chain_certificate.ts";
import { DerError } from "../../base/tls/der.ts";
import { hostMismatch } from "./host_names.ts";
import { forbiddenName } from "./name_constraints.ts";
import { certificatesIn } from "./pem_files.ts";

/**
 * The limit on candidate issuers for one chain, as in Go. The limit on intermediates is lower: the other side chooses
 * them, can give them keys that are slow to verify, and verification blocks the thread.
 */
const CANDIDATES_MAX = 100;
const INTERMEDIATES_MAX = 32;

/**
 * How many presented certificates are cached, to avoid verifying their signatures again, and the largest cached size.
 */
const RECENT_MAX = 256;
const RECENT_SIZE_MAX = 4096;

const UNKNOWN_AUTHORITY = "x509: certificate signed by unknown authority";

/** The wall-clock milliseconds at which every certificate of a chain must be valid. */
type CheckedTime = number | "any time";

/** Why a chain is invalid, and the TLS alert that Go sends for it. */
interface Problem {
  readonly text: string;
  readonly alert: TlsError["alert"];
}

/** The trust anchors of one CA bundle. Every certificate in the bundle is an anchor, whether or not it is a root. */
export class TrustAnchors {
  readonly #bySubject: ReadonlyMap<string, readonly ChainCertificate[]>;
  /** An LRU cache by DER bytes. The instances of a service usually share a certificate, and all share intermediates. */
  readonly #recent = new Map<string, ChainCertificate>();

  /** `bundle` is PEM. Certificates that cannot be parsed are skipped, as system bundles may hold some. */
  constructor(bundle: string) {
    const anchors = certificatesIn(bundle).flatMap((der) => attempt(() => new ChainCertificate(der), DerError) ?? []);
    this.#bySubject = Map.groupBy(anchors, ({ subject }) => subject);
  }

  withSubject(subject: string): readonly ChainCertificate[] {
    return this.#bySubject.get(subject) ?? [];
  }

  /** Throws a TlsError with Go's text unless the certificates form a valid chain to an anchor. */
  verify(request: ChainRequest, nowMs: CheckedTime): void {
    const problem = this.#problemOf(request, nowMs);
    if (problem === undefined) return;
    throw new TlsError("REFUSED", `tls: failed to verify certificate: ${problem.text}`, {
      certificate: request.certificates[0],
      alert: problem.alert,
    });
  }

  /** Like `verify`, but it ignores the validity periods, since a connection may outlive its certificate and its CA. */
  verifyAgain(certificates: readonly Uint8Array[], usage: ChainRequest["usage"]): void {
    this.verify({ certificates, usage, isTrustedByRuntime: true }, "any time");
  }

  #read(der: Uint8Array): ChainCertificate {
    if (der.length > RECENT_SIZE_MAX) return new ChainCertificate(der);
    const key = latin1(der);
    const certificate = this.#recent.get(key) ?? new ChainCertificate(der);
    this.#recent.delete(key);
    this.#recent.set(key, certificate);
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.keys().next().value!);
    return certificate;
  }

  #problemOf(request: ChainRequest, nowMs: CheckedTime): Problem | undefined {
    if (request.certificates.length === 0) return bad("no certificate");
    let shown: ChainCertificate[];
    try {
      shown = request.certificates.slice(0, INTERMEDIATES_MAX).map((der) => this.#read(der));
    } catch (error) {
      if (error instanceof DerError) return bad(`x509: malformed certificate: ${error.message}`);
      throw error;
    }
    const [leaf, ...intermediates] = shown;
    const invalid = problemOfOwn(leaf, nowMs);
    if (invalid !== undefined) return invalid;
    const mismatch = request.host === undefined ? undefined : hostMismatch(leaf.holder, request.host);
    if (mismatch !== undefined) return bad(mismatch);
    return new PathSearch(this, intermediates, request, nowMs).run(leaf);
  }
}

/** A depth-first search for one valid path from a leaf to an anchor. */
class PathSearch {
  readonly #anchors: TrustAnchors;
  readonly #intermediates: readonly ChainCertificate[];
  readonly #request: ChainRequest;
  readonly #nowMs: CheckedTime;
  #candidateCount = 0;
  #intermediateCount = 0;
  /** Why the first complete path was invalid. */
  #problem: Problem | undefined;
  /**
   * Why a candidate issuer was rejected, to report if no path is complete. It is about the first candidate whose
   * signature matched, which is the more useful hint, or else about the first candidate.
   */
  #hint: { readonly problem: Problem; readonly hasSigned: boolean } | undefined;

  constructor(
    anchors: TrustAnchors,
    intermediates: readonly ChainCertificate[],
    request: ChainRequest,
    nowMs: CheckedTime,
  ) {
    this.#anchors = anchors;
    this.#intermediates = intermediates;
    this.#request = request;
    this.#nowMs = nowMs;
  }

  run(leaf: ChainCertificate): Problem | undefined {
    const isAnchor = this.#anchors.withSubject(leaf.subject).some((anchor) => anchor.equals(leaf));
    if (isAnchor ? this.#tryPath([leaf]) : this.#extend([leaf])) return undefined;
    return this.#problem ?? this.#hint?.problem ?? { text: UNKNOWN_AUTHORITY, alert: "unknown_ca" };
  }

  /** Whether `path` (leaf first) can be continued to a valid one. */
  #extend(path: readonly ChainCertificate[]): boolean {
    const child = path.at(-1)!;
    for (const anchor of likeliestFirst(this.#anchors.withSubject(child.issuer), child)) {
      if (this.#tryIssuer(anchor, path) && this.#tryPath([...path, anchor])) return true;
    }
    const parents = this.#intermediates.filter(({ subject, isCa }) => subject === child.issuer && isCa);
    return likeliestFirst(parents, child).some((parent) =>
      ++this.#intermediateCount <= INTERMEDIATES_MAX && this.#tryIssuer(parent, path) && this.#extend([...path, parent])
    );
  }

  #tryIssuer(parent: ChainCertificate, path: readonly ChainCertificate[]): boolean {
    if (++this.#candidateCount > CANDIDATES_MAX || path.some((certificate) => certificate.equals(parent))) return false;
    const child = path.at(-1)!;
    const hasSigned = child.isSignedBy(parent);
    const problem = hasSigned
      ? problemOfIssuer(parent, path, this.#nowMs)
      : rejected(parent, "x509: the signature was made with another key");
    if (problem === undefined) return true;
    if (this.#hint === undefined || (hasSigned && !this.#hint.hasSigned)) this.#hint = { problem, hasSigned };
    return false;
  }

  #tryPath(path: readonly ChainCertificate[]): boolean {
    const problem = problemOfPath(path, this.#request);
    this.#problem ??= problem;
    return problem === undefined;
  }
}

/**
 * Sorts candidate issuers as Go does: first those whose key ID matches, then those where one ID is missing, then the
 * rest. A bundle may hold hundreds of CAs with one subject, since kubeadm names them all etcd-ca.
 */
function likeliestFirst(parents: readonly ChainCertificate[], { issuerKeyId }: ChainCertificate): ChainCertificate[] {
  const rankOf = ({ keyId }: ChainCertificate): number => keyId === issuerKeyId ? 0 : keyId && issuerKeyId ? 2 : 1;
  return parents.toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** Checks one certificate's validity period and critical extensions, and returns the problem, if any. */
function problemOfOwn(certificate: ChainCertificate, nowMs: CheckedTime): Problem | undefined {
  if (certificate.hasUnknownCriticalExtension) return bad("x509: unhandled critical extension");
  const { notBeforeMs, notAfterMs } = certificate.holder;
  if (nowMs === "any time" || (nowMs >= notBeforeMs && nowMs <= notAfterMs)) return undefined;
  const when = nowMs < notBeforeMs ? `before ${timeText(notBeforeMs)}` : `after ${timeText(notAfterMs)}`;
  return {
    text: `x509: certificate has expired or is not yet valid: current time ${timeText(nowMs)} is ${when}`,
    alert: "certificate_expired",
  };
}

/** Checks whether `parent`, which has signed the last certificate of `path`, is a valid issuer. */
function problemOfIssuer(
  parent: ChainCertificate,
  path: readonly ChainCertificate[],
  nowMs: CheckedTime,
): Problem | undefined {
  if (!parent.maySign) {
    return rejected(parent, "x509: invalid signature: parent certificate cannot sign this kind of certificate");
  }
  if (!path.at(-1)!.hasSecureSignature) return rejected(parent, "x509: cannot verify signature: insecure algorithm");
  const own = problemOfOwn(parent, nowMs);
  if (own !== undefined) return { ...own, text: `${own.text} (CA ${JSON.stringify(parent.holder.commonName)})` };
  if (path.length - 1 > parent.pathLengthMax) return bad("x509: too many intermediates for path length constraint");
  return undefined;
}

/**
 * Checks a complete chain (leaf first) against its name constraints, extended key usages and policy constraints, and
 * returns the first problem, if any. A CA's restrictions apply to all certificates below it.
 */
function problemOfPath(path: readonly ChainCertificate[], request: ChainRequest): Problem | undefined {
  for (const [index, { nameConstraints }] of path.entries()) {
    if (nameConstraints === undefined) continue;
    for (const { holder } of path.slice(0, index)) {
      const forbidden = forbiddenName(nameConstraints, holder);
      if (forbidden === undefined) continue;
      return bad(`x509: a root or intermediate certificate is not authorized to sign for this name: ${forbidden}`);
    }
  }
  const { usage } = request;
  const restricted = path.find((certificate) => !certificate.allows(usage));
  if (restricted !== undefined) {
    const name = JSON.stringify(restricted.holder.commonName);
    return bad(`x509: certificate specifies an incompatible key usage (${name} lacks ${usage}Auth)`);
  }
  // Certificate policies matter only under policy constraints, and we leave their evaluation to the runtime.
  if (path.slice(0, -1).some(({ hasPolicyConstraints }) => hasPolicyConstraints) && !request.isTrustedByRuntime) {
    return bad("x509: no valid chains built: a chain with policy constraints needs valid policies and its root CA");
  }
  return undefined;
}

function rejected({ holder }: ChainCertificate, reason: string): Problem {
  const candidate = `candidate authority certificate ${JSON.stringify(holder.commonName)}`;
  return {
    text: `${UNKNOWN_AUTHORITY} (possibly because of ${JSON.stringify(reason)} while trying to verify ${candidate})`,
    alert: "unknown_ca",
  };
}

function bad(text: string): Problem {
  return { text, alert: "bad_certificate" };
}

/** Verifies a server's chain without the runtime's help: `TlsOptions.verify` of the gRPC client. */
export function verifyServer(bundle: string, certificates: readonly Uint8Array[], host: string): void {
  new TrustAnchors(bundle).verify({ certificates, host, usage: "server", isTrustedByRuntime: false }, Date.now());
}

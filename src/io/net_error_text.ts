/** Describes failed connections and TLS handshakes with Go's error texts, for which operators search their logs. */

import { hostAndPort } from "../base/addresses.ts";
import { type ListenAddress, TlsError } from "./net.ts";

const UNKNOWN_AUTHORITY = "x509: certificate signed by unknown authority";

/** Go's TLS error texts, keyed by OpenSSL's names for the reasons. */
const TEXTS: Readonly<Record<string, string>> = {
  PEER_DID_NOT_RETURN_A_CERTIFICATE: "tls: client didn't provide a certificate",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: `tls: failed to verify certificate: ${UNKNOWN_AUTHORITY}`,
  UNABLE_TO_GET_ISSUER_CERT: `tls: failed to verify certificate: ${UNKNOWN_AUTHORITY}`,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: `tls: failed to verify certificate: ${UNKNOWN_AUTHORITY}`,
  SELF_SIGNED_CERT_IN_CHAIN: `tls: failed to verify certificate: ${UNKNOWN_AUTHORITY}`,
  DEPTH_ZERO_SELF_SIGNED_CERT: `tls: failed to verify certificate: ${UNKNOWN_AUTHORITY}`,
  CERT_HAS_EXPIRED: "tls: failed to verify certificate: x509: certificate has expired or is not yet valid",
  CERT_NOT_YET_VALID: "tls: failed to verify certificate: x509: certificate has expired or is not yet valid",
  INVALID_PURPOSE: "tls: failed to verify certificate: x509: certificate specifies an incompatible key usage",
  HTTP_REQUEST: "tls: first record does not look like a TLS handshake",
  WRONG_VERSION_NUMBER: "tls: first record does not look like a TLS handshake",
  UNSUPPORTED_PROTOCOL: "tls: client offered only unsupported versions",
  NO_SHARED_CIPHER: "tls: no cipher suite supported by both client and server",
  TLSV1_ALERT_UNKNOWN_CA: "remote error: tls: unknown certificate authority",
  SSLV3_ALERT_BAD_CERTIFICATE: "remote error: tls: bad certificate",
  SSLV3_ALERT_CERTIFICATE_EXPIRED: "remote error: tls: expired certificate",
  SSLV3_ALERT_CERTIFICATE_UNKNOWN: "remote error: tls: unknown certificate",
  SSLV3_ALERT_CERTIFICATE_REVOKED: "remote error: tls: revoked certificate",
  SSLV3_ALERT_HANDSHAKE_FAILURE: "remote error: tls: handshake failure",
  TLSV1_ALERT_PROTOCOL_VERSION: "remote error: tls: protocol version not supported",
  KEY_USAGE_BIT_INCORRECT: "tls: the certificate has a keyUsage extension without digitalSignature",
  TLSV1_ALERT_CERTIFICATE_REQUIRED: "remote error: tls: certificate required",
  ECONNRESET: "EOF",
  ETIMEDOUT: "i/o timeout",
};

export function refusalText({ code, message }: TlsError): string {
  return TEXTS[code] ?? (code === "REFUSED" ? message : `tls: ${code.toLowerCase().replaceAll("_", " ")}`);
}

/** Go's dial error texts, keyed by the system's error codes. */
const DIAL_TEXTS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connect: connection refused",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  EADDRNOTAVAIL: "connect: cannot assign requested address",
  EACCES: "connect: permission denied",
  EPERM: "connect: operation not permitted",
  ENOENT: "connect: no such file or directory",
  EMFILE: "socket: too many open files",
  ETIMEDOUT: "i/o timeout",
  ENOTFOUND: "lookup: no such host",
  EAI_AGAIN: "lookup: temporary failure in name resolution",
  ESERVFAIL: "lookup: server misbehaving",
  ETIMEOUT: "lookup: i/o timeout",
};

/** The text for an error of `Network.connect`. The runtime's own says "Failed to connect" whatever the cause. */
export function dialErrorText(to: ListenAddress, error: Error & { readonly code?: string }): string {
  const dial = "path" in to ? `dial unix ${to.path}` : `dial tcp ${hostAndPort(to.host, to.port)}`;
  if (error instanceof TlsError) return `${dial}: ${refusalText(error)}`;
  const { code = "", message } = error;
  return `${dial}: ${DIAL_TEXTS[code] ?? (code === "" || message.includes(code) ? message : `${message} (${code})`)}`;
}

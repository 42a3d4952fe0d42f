import type { TlsSettings } from "./tls_settings.ts";

const REJECTED = /BAD_CERTIFICATE|CERTIFICATE_UNKNOWN|UNKNOWN_CA|CERTIFICATE_EXPIRED|CERTIFICATE_REVOKED/;
const UNKNOWN_CA =
  /SELF_SIGNED_CERT|UNABLE_TO_VERIFY|UNABLE_TO_GET_ISSUER|self.signed certificate|unable to (?:verify|get)|unknown authority/;

/** Advice for a failed TLS handshake, by the runtime's error codes and texts. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/KEY_(?:VALUES|TYPE)_MISMATCH/, "the private key in --key does not match the certificate in --cert"],
  [/PEM routines|BAD_DECRYPT/, "--cert must hold a certificate, and --key its unencrypted private key, both in PEM"],
  [/CERTIFICATE_REQUIRED/, "the server requires a client certificate (mTLS): pass --cert and --key"],
  [
    /CERTIFICATE_REVOKED/,
    "the certificate in --cert is revoked: ask for a new one, which `keelson cert issue` writes",
  ],
  [
    REJECTED,
    "the server rejected the certificate in --cert; its log says why",
  ],
  [
    UNKNOWN_CA,
    "the server's certificate is signed by an unknown CA: pass the CA bundle with --cacert, or the cluster secret with --secret-file",
  ],
  [
    /CERT_NOT_YET_VALID|certificate is not yet valid|Z is before /,
    "the server's certificate is not valid yet: check this machine's clock",
  ],
  [/CERT_HAS_EXPIRED|certificate has expired/, "the server's certificate has expired"],
  [
    /ERR_TLS_CERT_ALTNAME_INVALID|does not match certificate|is valid for |any IP SANs|for any names|legacy Common Name/,
    "the server's certificate is not valid for this host name: use a name that it lists",
  ],
  [
    /WRONG_VERSION_NUMBER|HTTP_REQUEST|packet length too long/i,
    "the server does not use TLS on this port: use http://",
  ],
  [
    /NO_SHARED_CIPHER|PROTOCOL_VERSION|HANDSHAKE_FAILURE/,
    "client and server share no TLS version or cipher suite",
  ],
];

/**
 * Returns advice for an error text, or undefined if TLS is not the cause. `isSecure` says whether the call used TLS.
 */
export function tlsAdvice(text: string, isSecure: boolean, secret?: TlsSettings["secret"]): string | undefined {
  // This is checked first, because Go's text for an insecure algorithm also contains "unknown authority".
  if (text.includes("insecure algorithm")) {
    return "the server's certificate chain has an insecure signature, such as SHA-1: reissue it with SHA-256";
  }
  if (secret !== undefined && UNKNOWN_CA.test(text)) {
    return `the server's certificate is not from a secret in ${secret.file}: this is another cluster's secret, or an old one; ` +
      "if you call a name of the member's --cert-file, add that name to its --tls-san. " +
      "If the file was overwritten, running members ignore it: put the previous secret back before any of them restarts";
  }
  if (secret?.isRoot && REJECTED.test(text)) {
    return `the server rejected the certificate from the first secret in ${secret.file}; its log says why`;
  }
  const found = ADVICE.find(([pattern]) => pattern.test(text));
  if (found !== undefined) return found[1];
  const isCutOff = /ECONNRESET|connection was lost|socket hang up/.test(text);
  if (isSecure && isCutOff) {
    return "the connection was closed: a load balancer may have no member to forward it to, " +
      "or the member rejected the client certificate, and its log says why";
  }
  // A TLS server may respond to cleartext with an alert, which the client sees as an HTTP/2 protocol error.
  const isNonsense = /\bCANCEL\b|PROTOCOL_ERROR/.test(text);
  if (isSecure || !(isCutOff || isNonsense)) return undefined;
  return secret === undefined
    ? "the server closed the connection: if it uses TLS, use https:// and --cacert, or --secret-file"
    : "the server closed the connection: --secret-file needs https:// in --endpoints";
}

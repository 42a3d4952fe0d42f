/**
 * TLS configuration as in etcd: certificates, CAs and CRLs from files that may change at any time, and the rules for
 * accepting the other side's certificate. It knows nothing of sockets (`io/system` does the handshakes), flags or
 * users.
 *
 * 1. A file that cannot be used never replaces one that could: the old contents stay in force, and the log says so
 *    once.
 * 2. A certificate's names are trusted only after its chain has been verified.
 * 3. No key or secret is ever part of a message.
 * 4. What is derived from a secret stays in memory, and the CA for clients never vouches for a peer.
 *
 * Read: security; verification (name_constraints, host_names), which checks chains by Go's rules; certificate_policy;
 * certified_streams; pem_files, pem_reading, client_files, expiry, client_certificates, system_cas, cipher_suites. The
 * parsers are certificate, chain_certificate and revocation_list. For generated certificates: certificate_writer,
 * self_signed, secret, derived_ca, held_cas, secret_credentials, public_certificate.
 *
 * Differences from etcd:
 * - A revoked certificate is refused with a TLS alert; etcd only closes the connection.
 * - A refused certificate may be logged only by the side that refused it. etcd's TLS alert tells the other side why.
 *   With Keelson, the other side may see only a closed connection. That happens if the command line or a member refuses
 *   a server certificate, or if the connection uses TLS 1.3 with ChaCha20, as on CPUs without AES.
 * - Stricter than Go: a keyUsage extension must allow `digitalSignature` (over TLS 1.2, the client gets a reset). A
 *   chain with policy constraints needs its root in the bundle. At most 32 intermediates are tried; Go tries 100.
 * - Looser than Go: the command line and gRPC proxy accept critical directory name constraints.
 * - Insecure cipher suites (RC4 and two others) are not supported. In `--cipher-suites` they draw a warning, or an
 *   error if no other suite is listed.
 * - On Deno, the runtime's verification rules apply, one address cannot serve both `http://` and `https://`, and
 *   reloads take up to a second. A port cannot have a public certificate beside a secret.
 */

export {
  type Certificate,
  type CertificateSummary,
  namesUser,
  readCertificate,
  summarizeCertificate,
  type UserField,
  userIn,
} from "./certificate.ts";
export { openSslCiphers, warnOfUnsupportedSuites } from "./cipher_suites.ts";
export { type ClientPaths, watchClientFiles } from "./client_files.ts";
export { type CertificateUse, clientCertificateCondition } from "./client_certificates.ts";
export { bundleExpiry, byLastCa, type Expiry } from "./expiry.ts";
export { type RefusedHandshake, Security, type SecurityOptions, type TlsContents } from "./security.ts";
export { caFingerprintOf, derivedBundle, DerivedCa } from "./derived_ca.ts";
export { isDerivedCaName } from "../../base/tls/ca_name.ts";
export { heldCasOf } from "./held_cas.ts";
export { isForHost } from "./host_names.ts";
export {
  exposureOf,
  newSecret,
  readSecrets,
  secretPathProblem,
  type Secrets,
  secretText,
  watchSecrets,
} from "./secret.ts";
export { SecretCredentials } from "./secret_credentials.ts";
export { systemCas } from "./system_cas.ts";
export { type CaBundle, commonNamesIn, PemError, watchCaBundle } from "./pem_files.ts";
export { TrustAnchors, verifyServer } from "./verification.ts";
export { brokenFileConditions, WatchedFiles } from "../../io/watched/mod.ts";
export { makeCertificate } from "./self_signed.ts";

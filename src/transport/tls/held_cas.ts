/**
 * A client that holds the secret file lists the file's CAs in the certificate that it makes for itself. A member thus
 * sees whether that copy of the file has a new secret, although the first secret still signs. Each CA is a DNS name in
 * a reserved domain, which is frozen:
 *
 *     <the fingerprint in the client CA's name>.ca.keelson.invalid
 */

import type { Certificate } from "./certificate.ts";
import { caFingerprintOf, caNameOf } from "./derived_ca.ts";

const DOMAIN = ".ca.keelson.invalid";

export function heldCaHost(caName: string): string {
  return caFingerprintOf(caName) + DOMAIN;
}

/** Returns the names of the client CAs that a certificate lists. One from `cert issue` or from 0.11.0 lists none. */
export function heldCasOf({ dnsNames }: Certificate): string[] {
  return dnsNames.filter((name) => name.endsWith(DOMAIN)).map((name) =>
    caNameOf("client", name.slice(0, -DOMAIN.length))
  );
}

/** Recognizes the names that transport/tls/derived_ca.ts gives to its CAs. */

/**
 * Whether this is the name of a CA derived from a cluster secret. A member renews its certificates from such a CA by
 * itself.
 */
export function isDerivedCaName(commonName: string): boolean {
  return /^Keelson (?:client|peer) CA [0-9a-f]{12}$/.test(commonName);
}

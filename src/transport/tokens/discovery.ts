import { getDocument } from "./document.ts";
import { readObject } from "./key_set.ts";

export const DISCOVERY_PATH = "/.well-known/openid-configuration";
const URL_SIZE_MAX = 2048;

/**
 * Fetches an issuer's JWKS as text (OpenID Connect Discovery 1.0, section 4). Rejects with a reason for the server log.
 */
export async function discoverKeys(issuer: string, caBundle: string): Promise<string> {
  const address = issuer.replace(/\/$/, "") + DISCOVERY_PATH;
  const { issuer: named, jwks_uri: keys } = readObject(await getDocument(address, caBundle));
  if (named !== issuer) {
    throw new Error(`${address} names the issuer ${JSON.stringify(named)?.slice(0, URL_SIZE_MAX)}, not "${issuer}"`);
  }
  if (typeof keys !== "string" || !keys.startsWith("https://") || keys.length > URL_SIZE_MAX) {
    throw new Error(`${address} has no https:// jwks_uri`);
  }
  return await getDocument(keys, caBundle);
}

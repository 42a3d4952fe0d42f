/** Returns a random delimiter. No key contains it, so the member groups no keys into folders. */
export function flatDelimiter(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(16));
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes UTF-8, or returns undefined if the bytes are not valid UTF-8. A byte order mark is kept as a character. */
export function strictText(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Returns the character that begins at `offset`, or undefined if the bytes there are not valid UTF-8. */
export function characterAt(bytes: Uint8Array, offset: number): string | undefined {
  const first = bytes[offset];
  if (first < 0x80) return String.fromCharCode(first);
  // A failed decoding throws, which is too slow for every byte of binary data.
  if (first < 0xc2 || first > 0xf4 || (bytes[offset + 1] & 0xc0) !== 0x80) return undefined;
  return strictText(bytes.subarray(offset, offset + (first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2)));
}

/** Bytes for people to read: offset, bytes, letters, as `hexdump -C` shows them. */

const ROW_SIZE = 16;

export function hexRows(bytes: Uint8Array): string[] {
  const rows: string[] = [];
  for (let offset = 0; offset < bytes.length; offset += ROW_SIZE) {
    const row = Array.from(bytes.subarray(offset, offset + ROW_SIZE));
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const letters = row.map((byte) => byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".").join("");
    rows.push(`${offset.toString(16).padStart(8, "0")}  ${hex.padEnd(3 * ROW_SIZE)} ${letters}`);
  }
  return rows;
}

/**
 * Packs several files into one, so that the executable has only one embedded file to look up:
 *
 *     u32 size of the list, little-endian | [[name, type, size], ...] as JSON | the contents, one after the other
 */
import { concatBytes, utf8, utf8Text } from "./bytes.ts";

export interface PackedFile {
  /** "index.html", or a name with a hash of its contents, so that it may be cached forever. */
  readonly name: string;
  /** Its media type. */
  readonly type: string;
  readonly gzip: Uint8Array;
}

export function packFiles(files: readonly PackedFile[]): Uint8Array {
  const list = utf8(JSON.stringify(files.map(({ name, type, gzip }) => [name, type, gzip.length])));
  const size = new Uint8Array(4);
  new DataView(size.buffer).setUint32(0, list.length, true);
  return concatBytes([size, list, ...files.map(({ gzip }) => gzip)]);
}

export function packedFiles(pack: Uint8Array): PackedFile[] {
  let offset = 4 + new DataView(pack.buffer, pack.byteOffset).getUint32(0, true);
  const list = JSON.parse(utf8Text(pack.subarray(4, offset))) as [name: string, type: string, size: number][];
  return list.map(([name, type, size]) => ({ name, type, gzip: pack.subarray(offset, offset += size) }));
}

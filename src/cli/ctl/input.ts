import { concatBytes } from "../../base/bytes.ts";
import { rawText } from "../../base/text/raw_text.ts";

export async function readAll(input: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for await (const piece of input) pieces.push(piece);
  return concatBytes(pieces);
}

/** Yields lines without their line breaks. As in etcdctl, an unterminated last line is dropped. */
export async function* readLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<string, void, undefined> {
  let rest: Uint8Array = new Uint8Array(0);
  for await (const piece of input) {
    rest = concatBytes([rest, piece]);
    for (let end = rest.indexOf(0x0a); end >= 0; end = rest.indexOf(0x0a)) {
      yield rawText(rest.subarray(0, end));
      rest = rest.subarray(end + 1);
    }
  }
}

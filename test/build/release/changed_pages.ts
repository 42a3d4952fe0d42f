import { DIRECTORY, HASH_SIZE, hashPage, readLayout, SIGNATURE } from "../../../src/build/release/mac_signature.ts";

/**
 * Returns the numbers of all pages that differ from their signed hashes. It also reads signatures of other tools, and
 * throws if there is none.
 */
export function findChangedPages(executable: Buffer): number[] {
  const { signatureAt, signatureSize } = readLayout(executable);
  const signature = executable.subarray(signatureAt, signatureAt + signatureSize);
  if (signature.readUInt32BE(0) !== SIGNATURE) throw new Error("there is no signature");
  const directory = signature.subarray(signature.readUInt32BE(16));
  if (directory.readUInt32BE(0) !== DIRECTORY) throw new Error("the signature does not begin with a code directory");
  const hashesAt = directory.readUInt32BE(16);
  const pageCount = directory.readUInt32BE(28);
  const end = directory.readUInt32BE(32);
  const pageSize = 1 << directory[39]!;
  if (end !== signatureAt || pageCount !== Math.ceil(end / pageSize)) {
    throw new Error("the signature is not about the whole executable");
  }
  const isChanged = (page: number) => {
    const at = hashesAt + page * HASH_SIZE;
    return !hashPage(executable, page, pageSize, end).equals(directory.subarray(at, at + HASH_SIZE));
  };
  return Array.from({ length: pageCount }, (_, page) => page).filter(isChanged);
}

/** Divides a PEM file (RFC 7468) into its blocks. Each caller decides which blocks it needs, and which damage it refuses. */

import { attempt } from "../errors/attempt.ts";

const BEGIN = "-----BEGIN ";
const DASHES = "-----";

export interface PemBlock {
  /** Such as "CERTIFICATE". */
  readonly label: string;
  /** The block with its first and last line. It is undefined if the last line is missing, as in a half-written file. */
  readonly text: string | undefined;
  /** Whether lines such as "Proc-Type: 4,ENCRYPTED" precede the content. */
  readonly hasHeaders: boolean;
  /** The content. It is undefined if the last line is missing, or if the content is not valid base64. */
  readonly der: Uint8Array | undefined;
}

/** Returns every block that begins in `file`, in order. Text between the blocks is ignored. */
export function pemBlocksIn(file: string): PemBlock[] {
  return file.split(BEGIN).slice(1).map((rest) => {
    const [label] = rest.split(DASHES, 1);
    const lastLine = `-----END ${label}${DASHES}`;
    const end = rest.indexOf(lastLine);
    if (end < 0) return { label, text: undefined, hasHeaders: false, der: undefined };
    const lines = rest.slice(label.length + DASHES.length, end).split("\n");
    const content = lines.filter((line) => !line.includes(":"));
    return {
      label,
      text: BEGIN + rest.slice(0, end) + lastLine,
      hasHeaders: content.length < lines.length,
      der: attempt(() => Uint8Array.fromBase64(content.join("").replace(/\s/g, ""))),
    };
  });
}

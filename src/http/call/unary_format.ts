/** How the response of a unary call looks on the wire. */

import type { LocalMessage } from "../../transport/rpc/call/mod.ts";
import type { Content, HttpRequest, PiecedContent } from "../exchange/mod.ts";
import type { ConversionRoom } from "./room.ts";

/** A message up to this size is converted in one step, and a larger one piece by piece. */
export const AT_ONCE_SIZE_MAX = 16 * 1024;
/** Bytes of a response that are converted in one step. */
export const UNARY_PIECE_SIZE = 64 * 1024;
/** A response up to this size is converted before it is sent, and a larger one while the client reads. */
export const WHOLE_RESPONSE_SIZE_MAX = 256 * 1024;

export interface UnaryFormat {
  /** The size of the largest message that is encoded in one step, by `encode`. Default: AT_ONCE_SIZE_MAX. */
  readonly atOnceSizeMax?: number;
  /** If true, even a large response is converted completely before it is sent. */
  readonly isSentWhole?: boolean;
  encode(message: Uint8Array): Content;
  /** Encodes a message above `atOnceSizeMax`, in pieces of about UNARY_PIECE_SIZE. */
  pieces(message: LocalMessage, conversion: Conversion): Promise<PiecedContent>;
}

export interface Conversion {
  readonly request: HttpRequest;
  readonly room: ConversionRoom;
  /**
   * True if `room` has reserved memory for all pieces, so they may be made before the first is sent, to learn their
   * size.
   */
  readonly isWhole: boolean;
}

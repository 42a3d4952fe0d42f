/** The framing of messages in gRPC-Web and in Connect's streams: flags, four bytes of length, and the message. */

import { Code, ConnectError } from "@connectrpc/connect";
import { compressedFlag, type EnvelopedMessage } from "@connectrpc/connect/protocol";
import { GrowingBytes } from "../../call/mod.ts";

export const ENVELOPE_HEAD_SIZE = 5;

export function envelopeHead(size: number, isCompressed: boolean): Uint8Array {
  return Uint8Array.of(isCompressed ? compressedFlag : 0, size >>> 24, size >> 16, size >> 8, size);
}

/** The error for an oversized message, with the same text as in the Connect library. */
export function tooLarge(sizeMax: number, size?: number): ConnectError {
  const text = `message size ${size === undefined ? "" : `${size} `}is larger than configured readMaxBytes ${sizeMax}`;
  return new ConnectError(text, Code.ResourceExhausted);
}

/** Splits a body into envelopes. Connect's own reader would allocate the announced size before any byte has arrived. */
export class EnvelopeReader {
  readonly #sizeMax: number;
  /** How many bytes of the next envelope's 5-byte header have arrived. */
  #headSize = 0;
  #flags = 0;
  #size = 0;
  #data: GrowingBytes | undefined = undefined;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /**
   * Consumes a chunk of the body and yields each message that it completes. Throws a ConnectError if one is too large.
   */
  *read(chunk: Uint8Array): Generator<EnvelopedMessage> {
    for (let at = 0;;) {
      while (this.#headSize < ENVELOPE_HEAD_SIZE) {
        if (at === chunk.length) return;
        if (this.#headSize++ === 0) this.#flags = chunk[at++];
        else this.#size = this.#size * 256 + chunk[at++];
      }
      if (this.#size > this.#sizeMax) throw tooLarge(this.#sizeMax, this.#size);
      const data = this.#data ??= new GrowingBytes(this.#size);
      const part = chunk.subarray(at, at + this.#size - data.size);
      data.add(part);
      at += part.length;
      if (data.size < this.#size) return;
      this.#headSize = this.#size = 0;
      this.#data = undefined;
      yield { flags: this.#flags, data: data.view() };
    }
  }

  /** Throws a ConnectError if the body has ended within an envelope. */
  end(): void {
    if (this.#headSize > 0) throw new ConnectError("protocol error: incomplete envelope", Code.InvalidArgument);
  }
}

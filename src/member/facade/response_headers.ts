import { EMPTY_BYTES } from "../../base/bytes.ts";
import { WireWriter } from "../../base/varint.ts";
import { type HeaderIdentity, writeResponseHeader } from "../../transport/wire/mod.ts";

/** Writes the headers of this member's responses. */
export class ResponseHeaders {
  readonly #identity: HeaderIdentity;
  readonly #term: () => number;
  readonly #writer = new WireWriter(64);
  #last = { revision: -1, term: -1, bytes: EMPTY_BYTES };
  #writtenRevision = -1;

  constructor(identity: HeaderIdentity, term: () => number) {
    this.#identity = identity;
    this.#term = term;
  }

  /** Writes a header as field 1. A revision of 0 is left out. */
  write(writer: WireWriter, revision: number): void {
    // Cache a header only when its revision repeats: reads between two writes share one, but each write has its own.
    if (revision === this.#writtenRevision) return writer.raw(this.bytes(revision));
    this.#writtenRevision = revision;
    writeResponseHeader(writer, this.#identity, revision, this.#term());
  }

  /** The bytes of a header: the same array as the last time, if it is the same header. */
  readonly bytes = (revision: number): Uint8Array => {
    const term = this.#term();
    if (revision !== this.#last.revision || term !== this.#last.term) {
      this.#writer.reset();
      writeResponseHeader(this.#writer, this.#identity, revision, term);
      this.#last = { revision, term, bytes: this.#writer.finish() };
    }
    return this.#last.bytes;
  };
}

import { WireWriter } from "../../base/varint.ts";
import { type HeaderIdentity, writeResponseHeader } from "../../transport/wire/mod.ts";

/**
 * The number of headers that are cached, a power of two. Each watch stream sends the events of many revisions in a row,
 * and the next stream needs the same headers.
 */
const CACHED_COUNT = 256;

interface CachedHeader {
  readonly revision: number;
  readonly term: number;
  readonly bytes: Uint8Array;
}

/** Writes the headers of this member's responses. */
export class ResponseHeaders {
  readonly #identity: HeaderIdentity;
  readonly #term: () => number;
  readonly #writer = new WireWriter(64);
  readonly #cached = new Array<CachedHeader | undefined>(CACHED_COUNT).fill(undefined);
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

  /** The bytes of a header: the same array as before, if the same header was recently asked for. */
  readonly bytes = (revision: number): Uint8Array => {
    const term = this.#term();
    const slot = revision & (CACHED_COUNT - 1);
    const cached = this.#cached[slot];
    if (cached !== undefined && cached.revision === revision && cached.term === term) return cached.bytes;
    this.#writer.reset();
    writeResponseHeader(this.#writer, this.#identity, revision, term);
    const bytes = this.#writer.finish();
    this.#cached[slot] = { revision, term, bytes };
    return bytes;
  };
}

import type { Metadata } from "../../transport/rpc/call/mod.ts";

/**
 * Headers that browsers add and no method reads. They are dropped, since cookies alone may outweigh the rest of a
 * stream.
 */
const UNUSED_NAME = /^(?:accept-|sec-|content-|(?:user-agent|cookie|referer|origin|host)$)/;

/** The request metadata that a stream retains while it is open. It omits the names that match UNUSED_NAME. */
export class KeptMetadata implements Metadata {
  /** Bytes of its names and values. */
  readonly size: number = 0;
  readonly #pairs: (readonly [name: string, value: string])[] = [];

  constructor(metadata: Metadata) {
    for (const pair of metadata.entries()) {
      if (UNUSED_NAME.test(pair[0])) continue;
      this.#pairs.push(pair);
      this.size += pair[0].length + pair[1].length;
    }
  }

  get(name: string): string | undefined {
    return this.#pairs.find((pair) => pair[0] === name)?.[1];
  }

  entries(): Iterable<readonly [name: string, value: string]> {
    return this.#pairs;
  }
}

import { utf8Text } from "../base/bytes.ts";
import { rawText } from "../base/text/raw_text.ts";
import type { KeyValue } from "./messages/mod.ts";

/** An entry as it is printed and serialized. A key or value that is not UTF-8 is there in base64 instead. */
export type EntryContents =
  & ({ readonly key: string } | { readonly keyBase64: string })
  & ({ readonly value: string } | { readonly valueBase64: string })
  & {
    readonly createRevision: number;
    readonly modRevision: number;
    readonly version: number;
    /** The lease ID in decimal, because JSON has no 64-bit integers. It is "0" if the key has no lease. */
    readonly lease: string;
  };

/** What Node.js, Bun and Deno call to print an object. */
export const INSPECT: unique symbol = Symbol.for("nodejs.util.inspect.custom");
export type Inspect = (value: unknown, options: unknown) => string;

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function fieldOf(name: string, bytes: Uint8Array): object {
  try {
    return { [name]: strictDecoder.decode(bytes) };
  } catch {
    return { [`${name}Base64`]: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) };
  }
}

/** A key with its value, as it was at one revision. Plain data: it compares, spreads and clones by its contents. */
export class Entry {
  /** The key as a string. A non-UTF-8 byte becomes a lone surrogate, so the string still addresses the same key. */
  readonly key: string;
  /** The key's exact bytes. */
  readonly keyBytes: Uint8Array;
  /** The value. */
  readonly bytes: Uint8Array;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The revision that put this value. */
  readonly modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number;
  /** The ID of the key's lease, or 0n if it has none. */
  readonly lease: bigint;

  constructor(from: KeyValue) {
    this.key = rawText(from.key);
    // Copy the bytes, because a view would keep the whole response in memory, and cloning it would copy all of that.
    this.keyBytes = new Uint8Array(from.key);
    this.bytes = new Uint8Array(from.value);
    this.createRevision = Number(from.create_revision);
    this.modRevision = Number(from.mod_revision);
    this.version = Number(from.version);
    this.lease = from.lease;
  }

  /** The same as `text()`, under the name that a printed entry shows. */
  get value(): string {
    return this.text();
  }

  /** The value, decoded as UTF-8. */
  text(): string {
    return utf8Text(this.bytes);
  }

  /** The value, parsed as JSON. Throws a SyntaxError if it is not JSON. */
  json<Value = unknown>(): Value {
    return JSON.parse(this.text());
  }

  toJSON(): EntryContents {
    const { keyBytes, bytes, createRevision, modRevision, version, lease } = this;
    const texts = { ...fieldOf("key", keyBytes), ...fieldOf("value", bytes) };
    return { ...texts, createRevision, modRevision, version, lease: String(lease) } as EntryContents;
  }

  toString(): string {
    return JSON.stringify(this);
  }

  [INSPECT](_depth: number, options: unknown, inspect: Inspect): string {
    return `Entry ${inspect(this.toJSON(), options)}`;
  }
}

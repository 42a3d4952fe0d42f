/** Reads the distinguished encoding of ASN.1 (X.690), as far as certificates, CRLs and sessions need it. */

export const Tag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  OBJECT_ID: 0x06,
  UTF8_STRING: 0x0c,
  PRINTABLE_STRING: 0x13,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  BMP_STRING: 0x1e,
  SEQUENCE: 0x30,
  SET: 0x31,
} as const;

/** One value: its tag and the bytes inside. */
export interface DerValue {
  readonly tag: number;
  readonly content: Uint8Array;
}

/** Thrown for invalid DER. The message says what is wrong and where. */
export class DerError extends Error {
  override name = "DerError";
}

/** Reads the consecutive DER values in `bytes`. */
export class DerReader {
  readonly #bytes: Uint8Array;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#position === this.#bytes.length;
  }

  /** The bytes that have not been read. */
  get rest(): Uint8Array {
    return this.#bytes.subarray(this.#position);
  }

  /** The tag of the next value; undefined at the end. */
  get nextTag(): number | undefined {
    return this.#bytes[this.#position];
  }

  next(): DerValue {
    const bytes = this.#bytes;
    const begin = this.#position;
    const tag = bytes[begin];
    let position = begin + 1;
    let size = bytes[position++];
    if (size >= 0x80) {
      // Refuse a length field of more than four bytes, since no valid certificate or CRL is as large as 4 GiB.
      const sizeOfSize = size & 0x7f;
      if (sizeOfSize === 0 || sizeOfSize > 4) throw new DerError(`bad length at byte ${begin}`);
      size = 0;
      for (let i = 0; i < sizeOfSize; i++) size = size * 256 + bytes[position++];
    }
    const end = position + size;
    // A missing length byte makes `end` NaN, which also fails this test.
    if (!(end <= bytes.length)) throw new DerError(`value at byte ${begin} goes beyond the end`);
    this.#position = end;
    return { tag, content: bytes.subarray(position, end) };
  }

  /** The next value with its tag and length. */
  nextEncoded(): Uint8Array {
    const begin = this.#position;
    this.next();
    return this.#bytes.subarray(begin, this.#position);
  }

  /** The next value's content. Throws if it has another tag. */
  take(tag: number): Uint8Array {
    const begin = this.#position;
    const value = this.next();
    if (value.tag !== tag) throw new DerError(`tag ${value.tag} at byte ${begin}, not ${tag}`);
    return value.content;
  }

  /** Returns a reader for the contents of the next value. */
  enter(tag: number): DerReader {
    return new DerReader(this.take(tag));
  }

  /** The next value if it has this tag. */
  takeIf(tag: number): Uint8Array | undefined {
    return this.nextTag === tag ? this.take(tag) : undefined;
  }
}

/**
 * The bytes of an integer without the zeros in front, in hexadecimal, two digits each: serial numbers are compared in
 * this form.
 */
export function readSerialNumber(content: Uint8Array): string {
  return content.toHex().replace(/^(?:00)+(?=..)/, "");
}

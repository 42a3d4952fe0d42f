/**
 * The decoding side of HPACK (RFC 7541).
 *
 *   1xxxxxxx  indexed field                     001xxxxx  table size update
 *   01xxxxxx  literal, added to the table       000xxxxx  literal, not added (bit 4: never to be)
 */
import { equalsRange } from "../../../base/bytes.ts";
import { fieldNamed, HeaderField, HeaderList, isValidName, isValidValue, sharedField } from "./field.ts";
import { huffmanDecode, huffmanDecodedSizeMax } from "./huffman.ts";
import { STATIC_TABLE } from "./static_table.ts";

/** Largest integer in a header block (RFC 7541, section 5.1): larger ones end the connection (COMPRESSION_ERROR). */
const HPACK_INTEGER_MAX = 0x0fff_ffff;
/**
 * The limit on literals in a block: twice the fields of the largest header list. Each is costly to decode for its size.
 */
const HPACK_LITERALS_MAX = 16_384;
/** How many decoded blocks a connection caches, and the largest block that it caches. A full cache is cleared. */
const HPACK_CACHED_BLOCKS_MAX = 64;
const HPACK_CACHED_BLOCK_SIZE_MAX = 128;
/** The limit on fields allocated for all cached blocks together. Exceeding it also clears the cache. */
const HPACK_CACHED_FIELDS_MAX = 128;

/** Thrown for a block that cannot be decoded: a connection error COMPRESSION_ERROR, as the table's state is lost. */
export class HpackError extends Error {
  override name = "HpackError";
}

/** The buffer for Huffman decoding. All decoders share it, since it holds nothing between two strings. */
let scratch = new Uint8Array(4096);

/**
 * node:buffer's own conversion is 2 x faster than TextDecoder on the short strings seen here; very short ones are
 * faster by hand.
 */
const latin1Slice = Buffer.prototype.latin1Slice as (this: Uint8Array, start: number, end: number) => string;

function latin1Text(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > 12) return latin1Slice.call(bytes, start, end);
  let text = "";
  for (let i = start; i < end; i++) text += String.fromCharCode(bytes[i]);
  return text;
}

class CachedBlock {
  readonly bytes: Uint8Array;
  readonly list: HeaderList;

  constructor(bytes: Uint8Array, list: HeaderList) {
    this.bytes = bytes;
    this.list = list;
  }
}

export class HpackDecoder {
  readonly #listSizeMax: number;
  /** The largest table size that our SETTINGS allow the client to choose. */
  readonly #tableSizeLimit: number;
  #tableSizeMax: number;
  #tableSize = 0;
  /** Ring of entries, a power of two long; the newest is at #head. */
  #entries: (HeaderField | undefined)[] = new Array(16).fill(undefined);
  #head = 0;
  #count = 0;
  /** Blocks that did not change the table, by hash of their bytes; forgotten as soon as the table changes. */
  readonly #cache = new Map<number, CachedBlock>();
  #cachedFieldCount = 0;

  #source: Uint8Array = scratch;
  #position = 0;
  #end = 0;
  #literalCount = 0;
  /** Validity of the string just read; set by #readString. */
  #isValid = true;

  constructor(tableSizeLimit: number, listSizeMax: number) {
    this.#tableSizeLimit = tableSizeLimit;
    this.#tableSizeMax = tableSizeLimit;
    this.#listSizeMax = listSizeMax;
  }

  get tableSize(): number {
    return this.#tableSize;
  }

  /** Decodes the complete header block `source[start, end)`. The list may be shared with equal blocks. */
  decode(source: Uint8Array, start: number, end: number): HeaderList {
    const size = end - start;
    const isCacheable = size <= HPACK_CACHED_BLOCK_SIZE_MAX;
    let hash = size;
    if (isCacheable) {
      for (let i = start; i < end; i++) hash = Math.imul(hash ^ source[i], 0x01000193);
      const cached = this.#cache.get(hash);
      if (cached !== undefined && equalsRange(cached.bytes, source, start, start + size)) {
        cached.list.ownFieldCount = 0;
        return cached.list;
      }
    }

    const list = new HeaderList();
    this.#source = source;
    this.#position = start;
    this.#end = end;
    this.#literalCount = 0;
    const leftTableAlone = this.#decodeInto(list);
    // Drop the reference, or an idle connection would keep its last read buffer in memory.
    this.#source = scratch;
    if (!leftTableAlone) {
      if (this.#cache.size > 0) this.#clearCache();
    } else if (isCacheable) {
      this.#cachedFieldCount += list.ownFieldCount;
      if (this.#cache.size >= HPACK_CACHED_BLOCKS_MAX || this.#cachedFieldCount > HPACK_CACHED_FIELDS_MAX) {
        this.#clearCache();
        this.#cachedFieldCount = list.ownFieldCount;
      }
      this.#cache.set(hash, new CachedBlock(source.slice(start, end), list));
    }
    return list;
  }

  #clearCache(): void {
    this.#cache.clear();
    this.#cachedFieldCount = 0;
  }

  #decodeInto(list: HeaderList): boolean {
    const source = this.#source;
    const listSizeMax = this.#listSizeMax;
    let leftTableAlone = true;
    let mayResize = true;
    while (this.#position < this.#end) {
      const byte = source[this.#position];
      if (byte & 0x80) {
        mayResize = false;
        list.add(this.#entry(this.#readInteger(0x7f)), listSizeMax);
      } else if (byte & 0x40) {
        mayResize = false;
        const field = sharedField(this.#readLiteral(this.#readInteger(0x3f)));
        this.#insert(field);
        leftTableAlone = false;
        list.add(field, listSizeMax);
      } else if (byte & 0x20) {
        // Section 4.2: an update must come before the first field of a block.
        if (!mayResize) throw new HpackError("table size update after a field");
        const size = this.#readInteger(0x1f);
        if (size > this.#tableSizeLimit) throw new HpackError("table size update beyond the limit");
        this.#tableSizeMax = size;
        this.#evict(0);
        leftTableAlone = false;
      } else {
        mayResize = false;
        list.ownFieldCount++;
        list.add(this.#readLiteral(this.#readInteger(0x0f)), listSizeMax);
      }
    }
    return leftTableAlone;
  }

  #entry(index: number): HeaderField {
    if (index === 0) throw new HpackError("index 0");
    if (index < STATIC_TABLE.length) return STATIC_TABLE[index];
    const age = index - STATIC_TABLE.length;
    if (age >= this.#count) throw new HpackError("index beyond the tables");
    return this.#entries[this.#head - age & this.#entries.length - 1]!;
  }

  #readLiteral(nameIndex: number): HeaderField {
    if (++this.#literalCount > HPACK_LITERALS_MAX) throw new HpackError("too many literals");
    let named: HeaderField;
    if (nameIndex > 0) named = this.#entry(nameIndex);
    else {
      const name = this.#readString(true);
      named = fieldNamed(name, this.#isValid);
    }
    const value = this.#readString(false);
    return named.withValue(value, this.#isValid);
  }

  #insert(field: HeaderField): void {
    this.#evict(field.size);
    // Section 4.4: a field larger than the table empties it, and that is not an error.
    if (field.size > this.#tableSizeMax) return;
    if (this.#count === this.#entries.length) this.#grow();
    this.#head = this.#head + 1 & this.#entries.length - 1;
    this.#entries[this.#head] = field;
    this.#count++;
    this.#tableSize += field.size;
  }

  /** Drops the oldest entries until `room` more bytes fit, or the table is empty. */
  #evict(room: number): void {
    const mask = this.#entries.length - 1;
    while (this.#count > 0 && this.#tableSize + room > this.#tableSizeMax) {
      const oldest = this.#head - this.#count + 1 & mask;
      this.#tableSize -= this.#entries[oldest]!.size;
      this.#entries[oldest] = undefined;
      this.#count--;
    }
  }

  #grow(): void {
    const grown: (HeaderField | undefined)[] = new Array(this.#entries.length * 2).fill(undefined);
    for (let age = 0; age < this.#count; age++) {
      grown[this.#count - 1 - age] = this.#entries[this.#head - age & this.#entries.length - 1];
    }
    this.#entries = grown;
    this.#head = this.#count - 1;
  }

  /** Reads an integer (section 5.1). `mask` covers the prefix bits of its first byte. */
  #readInteger(mask: number): number {
    const source = this.#source;
    let value = source[this.#position++] & mask;
    if (value < mask) return value;
    let scale = 1;
    for (;;) {
      if (this.#position >= this.#end) throw new HpackError("truncated integer");
      const byte = source[this.#position++];
      value += (byte & 0x7f) * scale;
      if (value > HPACK_INTEGER_MAX || scale > HPACK_INTEGER_MAX) throw new HpackError("integer too large");
      if (byte < 0x80) return value;
      scale *= 128;
    }
  }

  /** Reads a string literal (section 5.2), and sets `#isValid`. */
  #readString(isName: boolean): string {
    if (this.#position >= this.#end) throw new HpackError("truncated string");
    const isCoded = this.#source[this.#position] >= 0x80;
    const size = this.#readInteger(0x7f);
    let bytes = this.#source;
    let start = this.#position;
    let end = start + size;
    if (end > this.#end) throw new HpackError("truncated string");
    this.#position = end;
    if (isCoded) {
      const sizeMax = huffmanDecodedSizeMax(size);
      if (sizeMax > scratch.length) scratch = new Uint8Array(sizeMax);
      const decoded = huffmanDecode(bytes, start, end, scratch);
      if (decoded < 0) throw new HpackError("invalid Huffman code");
      bytes = scratch;
      start = 0;
      end = decoded;
    }
    this.#isValid = isName ? isValidName(bytes, start, end) : isValidValue(bytes, start, end);
    return latin1Text(bytes, start, end);
  }
}

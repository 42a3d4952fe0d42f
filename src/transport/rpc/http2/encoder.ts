/**
 * The HPACK encoder. A server sends few distinct header blocks, so the fields of each `HeaderTemplate` are inserted
 * into the client's dynamic table once. Later blocks of that template are a constant of two or three bytes, which is
 * also cheap to decode. Nothing is evicted: fields that do not fit, and fields of no template, are sent as literals.
 */
import { utf8 } from "../../../base/bytes.ts";
import type { HttpField } from "../../../io/net.ts";
import { DEFAULT_HEADER_TABLE_SIZE } from "../common/mod.ts";
import { STATIC_TABLE } from "./static_table.ts";

let templateCount = 0;

/** A header block that is sent often. Made once for each kind of response, never for each response. */
export class HeaderTemplate {
  readonly id: number = templateCount++;
  readonly fields: readonly HttpField[];

  constructor(fields: readonly HttpField[]) {
    this.fields = fields;
  }
}

/** The first static table index of each name. Further entries with the same name follow it directly. */
const staticNames = new Map<string, number>();
for (let index = STATIC_TABLE.length - 1; index > 0; index--) staticNames.set(STATIC_TABLE[index].name, index);

/** The most bytes that an encoded field takes besides its text. Each UTF-16 unit of the text takes at most three. */
const FIELD_OVERHEAD_MAX = 16;
/** The shared buffer in which blocks are encoded, unless they are too large for it. */
const usualBuffer = new Uint8Array(4096);

export class HpackEncoder {
  #tableSizeMax = DEFAULT_HEADER_TABLE_SIZE;
  #tableSize = 0;
  /** Maps each field that was added to the client's HPACK dynamic table to its position in insertion order, from 0. */
  readonly #inserted = new Map<string, number>();
  /** Cached blocks by template ID. An insertion shifts the table's indexes, and so clears this cache. */
  #blocks: (Uint8Array | undefined)[] = [];
  /** The next block must begin with table size updates. */
  #hasNewSize = false;

  /** Applies the client's SETTINGS_HEADER_TABLE_SIZE. */
  limitTable(size: number): void {
    const sizeMax = Math.min(size, DEFAULT_HEADER_TABLE_SIZE);
    if (sizeMax === this.#tableSizeMax) return;
    this.#tableSizeMax = sizeMax;
    this.#hasNewSize = true;
    this.#tableSize = 0;
    this.#inserted.clear();
    this.#blocks = [];
  }

  /**
   * Encodes a template. The caller must send every block, in the order of encoding. The returned bytes never change.
   */
  encodeTemplate(template: HeaderTemplate): Uint8Array {
    const known = this.#blocks[template.id];
    if (known !== undefined) return known;
    const insertedBefore = this.#inserted.size;
    const block = this.#encode(template.fields, true);
    if (this.#inserted.size !== insertedBefore) this.#blocks = [];
    else if (!block.isUpdate) this.#blocks[template.id] = block.bytes;
    return block.bytes;
  }

  /** Encodes fields without inserting any into the client's dynamic table. */
  encode(fields: readonly HttpField[]): Uint8Array {
    return this.#encode(fields, false).bytes;
  }

  #encode(fields: readonly HttpField[], mayInsert: boolean): { bytes: Uint8Array; isUpdate: boolean } {
    let sizeMax = FIELD_OVERHEAD_MAX;
    for (const field of fields) sizeMax += FIELD_OVERHEAD_MAX + 3 * (field[0].length + field[1].length);
    const block = new Block(sizeMax <= usualBuffer.length ? usualBuffer : new Uint8Array(sizeMax));
    const isUpdate = this.#hasNewSize;
    if (isUpdate) {
      // Emptying the table first makes the two sides agree whatever was in it.
      block.integer(0x20, 5, 0);
      block.integer(0x20, 5, this.#tableSizeMax);
    }
    this.#hasNewSize = false;
    for (const field of fields) this.#encodeField(block, field[0], field[1], mayInsert);
    return { bytes: block.bytes.slice(0, block.size), isUpdate };
  }

  #encodeField(block: Block, name: string, value: string, mayInsert: boolean): void {
    const nameIndex = staticNames.get(name) ?? 0;
    for (let index = nameIndex; nameIndex > 0 && STATIC_TABLE[index]?.name === name; index++) {
      if (STATIC_TABLE[index].value === value) return block.integer(0x80, 7, index);
    }
    const key = mayInsert || this.#inserted.size > 0 ? `${name}\0${value}` : "";
    const ordinal = this.#inserted.get(key);
    if (ordinal !== undefined) return block.integer(0x80, 7, STATIC_TABLE.length + this.#inserted.size - 1 - ordinal);
    const size = name.length + value.length + 32;
    if (mayInsert && this.#tableSize + size <= this.#tableSizeMax) {
      this.#tableSize += size;
      this.#inserted.set(key, this.#inserted.size);
      block.integer(0x40, 6, nameIndex);
    } else {
      block.integer(0x00, 4, nameIndex);
    }
    if (nameIndex === 0) block.string(name);
    block.string(value);
  }
}

/** A header block that is written into `bytes`, which has space for it. */
class Block {
  readonly bytes: Uint8Array;
  size = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /**
   * Writes a string literal as Latin-1, in which received headers are decoded, or as UTF-8 if it has other characters.
   */
  string(text: string): void {
    const { bytes, size: start } = this;
    this.integer(0x00, 7, text.length);
    let units = 0;
    let at = this.size;
    for (let i = 0; i < text.length; i++) units |= bytes[at++] = text.charCodeAt(i);
    this.size = at;
    if (units <= 0xff) return;
    const coded = utf8(text);
    this.size = start;
    this.integer(0x00, 7, coded.length);
    bytes.set(coded, this.size);
    this.size += coded.length;
  }

  /** Writes an integer with a prefix (RFC 7541, section 5.1). */
  integer(pattern: number, prefixBits: number, value: number): void {
    const { bytes } = this;
    const mask = (1 << prefixBits) - 1;
    bytes[this.size++] = pattern | Math.min(value, mask);
    if (value < mask) return;
    let rest = value - mask;
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[this.size++] = rest % 128 + 128;
    bytes[this.size++] = rest;
  }
}

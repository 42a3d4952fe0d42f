/** Profiles in the format of pprof (profile.proto), gzipped as its tools expect them. */

import { gzipSync } from "node:zlib";
import { utf8 } from "../../../base/bytes.ts";
import { WireWriter } from "../../../base/varint.ts";

/** A stack frame. */
export interface Frame {
  readonly name: string;
  readonly file: string;
  readonly line: number;
}

/** What is counted, and in which unit: "cpu" in "nanoseconds". */
export type ValueType = readonly [type: string, unit: string];

export interface ProfileHead {
  readonly types: readonly ValueType[];
  readonly timeMs: number;
  readonly durationMs?: number;
  /** The sampling period: the amount of `type` between two samples. */
  readonly period: readonly [type: ValueType, value: number];
}

/**
 *     Profile   1 sample types  2 samples  4 locations  5 functions  6 strings  9 time  10 duration  11, 12 period
 *     Sample    1 ids of locations, the innermost first  2 values
 *     Location  1 id  4 {1 id of a function  2 line}
 *     Function  1 id  2 name  3 system name  4 file
 *
 * A string is an index into the table in field 6, whose first entry is empty. Each frame becomes a Location and a
 * Function with the same ID.
 */
export class ProfileWriter {
  readonly #profile = new WireWriter(65_536);
  readonly #strings = new Map<string, number>([["", 0]]);
  readonly #frames = new Map<string, number>();
  readonly #message = new WireWriter();
  readonly #inner = new WireWriter();

  constructor({ types, timeMs, durationMs = 0, period: [periodType, period] }: ProfileHead) {
    for (const type of types) this.#valueType(1, type);
    this.#profile.integer64Field(9, BigInt(Math.round(timeMs * 1000)) * 1000n);
    this.#profile.integer64Field(10, BigInt(Math.round(durationMs * 1000)) * 1000n);
    this.#valueType(11, periodType);
    this.#profile.integerField(12, period);
  }

  /**
   * Adds a sample to the profile. `stack` begins with the innermost frame, and `values` are in the order of the
   * profile's value types.
   */
  sample(stack: readonly Frame[], values: readonly number[]): void {
    const ids = stack.map((frame) => this.#frame(frame));
    const message = this.#message;
    message.reset();
    message.messageField(1, this.#packed(ids));
    message.messageField(2, this.#packed(values));
    this.#profile.messageField(2, message.view());
  }

  finish(): Uint8Array<ArrayBuffer> {
    for (const text of this.#strings.keys()) this.#profile.messageField(6, utf8(text));
    return gzipSync(this.#profile.view());
  }

  #valueType(field: number, [type, unit]: ValueType): void {
    const message = this.#message;
    message.reset();
    message.integerField(1, this.#string(type));
    message.integerField(2, this.#string(unit));
    this.#profile.messageField(field, message.view());
  }

  #frame({ name, file, line }: Frame): number {
    const key = `${file}\n${line}\n${name}`;
    const known = this.#frames.get(key);
    if (known !== undefined) return known;
    const id = this.#frames.size + 1;
    this.#frames.set(key, id);

    const inner = this.#inner;
    inner.reset();
    inner.integerField(1, id);
    inner.integerField(2, line);
    const message = this.#message;
    message.reset();
    message.integerField(1, id);
    message.messageField(4, inner.view());
    this.#profile.messageField(4, message.view());

    message.reset();
    message.integerField(1, id);
    message.integerField(2, this.#string(name));
    message.integerField(3, this.#string(name));
    message.integerField(4, this.#string(file));
    this.#profile.messageField(5, message.view());
    return id;
  }

  #packed(numbers: readonly number[]): Uint8Array {
    const inner = this.#inner;
    inner.reset();
    for (const number of numbers) inner.varint(number);
    return inner.view();
  }

  #string(text: string): number {
    const known = this.#strings.get(text);
    if (known !== undefined) return known;
    this.#strings.set(text, this.#strings.size);
    return this.#strings.size - 1;
  }
}

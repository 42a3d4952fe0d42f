/**
 * Builds an executable that overwrites each buffer when it is released, and each uninitialized one when it is handed
 * out. In the real one such a buffer keeps plausible bytes until its next use, so a stale view is seldom noticed.
 *
 * A new pool or reused buffer in `src` needs a row in REWRITES. The build fails if a row no longer matches.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildVariant } from "../../runner/mod.ts";

/**
 * Every rewritten file gets these functions. A failed check is an assertion, which ends the member. The last line uses both,
 * because an unused function is a type error.
 */
const HELPERS = `
import { assert as assertPoison } from "BASE/assert.ts";
function poison<Bytes extends Uint8Array>(bytes: Bytes): Bytes {
  bytes.fill(0xdb);
  return bytes;
}
function untouched<Bytes extends Uint8Array>(bytes: Bytes | undefined): Bytes | undefined {
  if (bytes === undefined) return bytes;
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length >> 2);
  let isIntact = true;
  for (let i = 0; i < words.length; i++) isIntact &&= words[i] === 0xdbdbdbdb;
  assertPoison(isIntact, "no buffer is written after its release");
  return bytes;
}
void [poison, untouched];
`;

/** Each text must occur exactly once in its file below `src`. In a replacement, `$&` stands for that text. */
const REWRITES: Readonly<Record<string, readonly (readonly [text: string, replacement: string])[]>> = {
  "base/memory/buffer_pool.ts": [
    ["return new Uint8Array(size);", "return poison(new Uint8Array(size));"],
    ["buffer ?? new Uint8Array(capacity)", "untouched(buffer) ?? poison(new Uint8Array(capacity))"],
    ["give(buffer: Uint8Array): boolean {", "$& poison(buffer);"],
  ],
  "base/memory/native_bytes.ts": [["? new Uint8Array(size) :", "? poison(new Uint8Array(size)) :"]],
  "base/memory/slab_pool.ts": [
    ["this.#free.pop()", "untouched($&)"],
    ["give(slab: Uint8Array): void {", "$& poison(slab);"],
  ],
  "base/varint.ts": [["reset(): void {", "$& poison(this.bytes.subarray(0, this.position));"]],
  "io/system/disk.ts": [["#read(target: Uint8Array, position: number): Promise<number> {", "$& poison(target);"]],
  "io/system/net/bun_stream.ts": [
    ["this.#listener!.onData(bytes);", "{ $& poison(bytes); }"],
    [
      "this.#listener!.onData(this.#held.shift()!);",
      "{ const bytes = this.#held.shift()!; this.#listener!.onData(bytes); poison(bytes); }",
    ],
  ],
  "observability/audit/trail.ts": [["this.#size = this.lineCount = 0;", "poison(this.lines); $&"]],
  "state/watch/batch.ts": [
    ["this.#usedSize = this.#copies.length = 0;", "poison(this.#buffer!.subarray(0, this.#usedSize)); $&"],
  ],
  "storage/wal/record.ts": [["reset(retainedSize: number): void {", "$& poison(this.bytes.subarray(0, this.length));"]],
  "transport/rpc/http2/frame_reader.ts": [
    ["this.#readFrames(this.#rest, 0, size);", "const frame = this.#rest.subarray(0, size); $& poison(frame);"],
  ],
  "transport/rpc/relay/link.ts": [
    ["this.#output.write(this.batch, this.#batchSize);", "$& poison(this.batch.subarray(0, this.#batchSize));"],
    ["at = end;", "poison(this.#received.subarray(at, end)); $&"],
  ],
};

/** Builds in `directory`, and returns the path of the executable. */
export function buildPoisoned(directory: string): string {
  return buildVariant(directory, poisonSources);
}

function poisonSources(root: string): void {
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
  for (const file of new Set([...files, ...Object.keys(REWRITES)])) {
    const path = join(root, file);
    const source = readFileSync(path, "utf8");
    const changed = rewrite(file, source);
    if (changed !== source) writeFileSync(path, changed + HELPERS.replace("BASE", join(root, "base")));
  }
}

/** Every change keeps the numbers of the lines, for stack traces. */
function rewrite(file: string, source: string): string {
  for (const [text, replacement] of REWRITES[file] ?? []) {
    const count = source.split(text).length - 1;
    if (count !== 1) throw new Error(`src/${file} has \`${text}\` ${count} times; update ${import.meta.filename}`);
    source = source.replace(text, replacement);
  }
  return source.replace(/(Buffer\.)?\ballocUnsafe\w*/g, (call, owner) => {
    if (owner === undefined) throw new Error(`src/${file} has ${call} in a new form; update ${import.meta.filename}`);
    return `((size: number) => poison(${call}(size)))`;
  });
}

import { expect, test } from "bun:test";
import { concatBytes, utf8 } from "../../../src/base/bytes.ts";
import { readExport, readExportHead, writeExport } from "../../../src/cli/rollback/export_file.ts";
import type { File } from "../../../src/io/disk.ts";
import type { Stored } from "../../../src/client/rollback/mod.ts";
import { CommandError } from "../../../src/terminal/command_line/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

const HEAD = { prefix: Uint8Array.of(0xff), revision: 7 };
const PAGES: Stored[][] = [
  [{ key: Uint8Array.of(0xff), value: new Uint8Array(0), lease: 0n }],
  [{ key: Uint8Array.of(0xff, 0), value: utf8("v"), lease: 0x7fffffffffffffffn }],
];
/** What version 1 of the format has for them. Later versions of Keelson must read it. */
const FROZEN = "6b65656c736f6e206578706f727420310a0500000005a436170a01ff2007050000007f93bd3212030a01ff" +
  "13000000c4468dad12110a02ff002a017630ffffffffffffffff7f00000000c4468dad";

async function* pagesOf(pages: readonly Stored[][], error?: Error): AsyncGenerator<Stored[]> {
  yield* pages;
  if (error) throw error;
}

async function contentsOf(disk: SimulatedDisk): Promise<Uint8Array> {
  const file = await disk.open("file");
  const bytes = new Uint8Array(await file.size());
  await file.read(bytes, 0);
  return bytes;
}

function fileOf(bytes: Uint8Array): File {
  const read = async (target: Uint8Array, position: number) => {
    const part = bytes.subarray(position, position + target.length);
    target.set(part);
    return part.length;
  };
  return { path: "file", size: async () => bytes.length, read } as File;
}

test("a file has the frozen format, reads back, and survives an export that fails", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  await writeExport(disk, "file", HEAD, pagesOf(PAGES));
  await expect(writeExport(disk, "file", HEAD, pagesOf([PAGES[0]], new Error("compacted")))).rejects.toThrow(
    "compacted",
  );
  expect(await disk.list(".")).toEqual(["file"]);
  expect((await contentsOf(disk)).toHex()).toBe(FROZEN);
  const file = fileOf(Uint8Array.fromHex(FROZEN));
  expect(await readExportHead(file)).toEqual(HEAD);
  expect(await Array.fromAsync(readExport(file))).toMatchObject(PAGES);
});

test("every truncation, flipped bit and appended byte is detected", async () => {
  const whole = Uint8Array.fromHex(FROZEN);
  const variants = [concatBytes([whole, Uint8Array.of(0)])];
  for (let at = 0; at < whole.length; at++) {
    variants.push(whole.slice(0, at));
    for (let bit = 0; bit < 8; bit++) variants.push(whole.with(at, whole[at] ^ (1 << bit)));
  }
  for (const bytes of variants) {
    expect(await Array.fromAsync(readExport(fileOf(bytes))).catch((error) => error)).toBeInstanceOf(CommandError);
  }
});

test("keys out of order or outside the prefix are refused", async () => {
  for (const pages of [PAGES.toReversed(), [[{ ...PAGES[0][0], key: utf8("other") }]]]) {
    const disk = new SimulatedDisk({ seed: 1 });
    await writeExport(disk, "file", HEAD, pagesOf(pages));
    await expect(Array.fromAsync(readExport(await disk.open("file")))).rejects.toThrow("out of order, or outside");
  }
});

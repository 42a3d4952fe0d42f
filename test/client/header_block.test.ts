import { expect, test } from "bun:test";
import { encodeHeaders, HeaderDecoder } from "../../src/client/grpc/header_block.ts";
import { HpackDecoder } from "../../src/transport/rpc/http2/hpack.ts";

function fromHex(text: string): Uint8Array {
  return Uint8Array.fromHex(text.replaceAll(/\s/g, ""));
}

test("reads the examples of RFC 7541, C.6: Huffman's code, and a table that is too small for everything", () => {
  const decoder = new HeaderDecoder();
  const first = decoder.decode(
    fromHex(`3fe101 4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0
    82a6 2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3`),
  );
  expect([...first]).toEqual([
    [":status", "302"],
    ["cache-control", "private"],
    ["date", "Mon, 21 Oct 2013 20:13:21 GMT"],
    ["location", "https://www.example.com"],
  ]);
  const second = decoder.decode(fromHex("4883 640e ff c1 c0 bf"));
  expect([...second.values()]).toEqual([
    "307",
    "private",
    "Mon, 21 Oct 2013 20:13:21 GMT",
    "https://www.example.com",
  ]);
});

test("refuses what refers to nothing, is cut off or grows too large", () => {
  for (const block of ["be", "4882 64", "3fe1ff03", "00 ff ffff ffff ffff 7f", "0082 ffff 00"]) {
    expect(() => new HeaderDecoder().decode(fromHex(block))).toThrow();
  }
});

test("the engine reads what a client writes", () => {
  const headers = [[":path", "/etcdserverpb.KV/Range"], ["token", "x".repeat(3000)]] as const;
  const block = encodeHeaders(headers);
  const { fields } = new HpackDecoder(4096, 64 * 1024).decode(block, 0, block.length);
  expect(fields.map(({ name, value }) => [name, value])).toEqual(headers.map((header) => [...header]));
});

import { expect, test } from "bun:test";
import { checkSurplusFields } from "../../src/api/surplus_fields.ts";
import { CheckPlanRequestSchema, MemberAddRequestSchema } from "../../src/gen/descriptors.ts";
import { runThrough } from "../../src/base/steps.ts";
import { TxnRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { bytesOf, varint } from "../robustness/inputs/senders.ts";

const field = (tag: string, content: string) => tag + varint(content.length) + content;
const check = (message: string) => () => runThrough(checkSurplusFields(TxnRequestSchema, bytesOf(message), "in steps"));

test.each([
  ["unknown fields", "\x78\0".repeat(100_001)],
  ["fields in a group", `\x7b${"\x78\0".repeat(100_001)}\x7c`],
  ["bytes after a wrong wire type", field("\n", `\x18\x04${field("\x1a", "\x78\0".repeat(100_001))}`)],
  ["keys in a nested comparison", field("\x12", field("\x22", field("\n", "\x1a\0".repeat(100_002))))],
])("a request is refused for too many %s", (_, message) => {
  expect(check(message)).toThrow("100000 unknown or duplicate fields");
});

test("the messages of a list and their fields are not surplus", () => {
  expect(check(field("\n", "\x1a\x01a").repeat(100_002))).not.toThrow();
});

const emptyFields = (tag: number, count: number) => new Uint8Array(2 * count).map((_, i) => i % 2 === 0 ? tag : 0);

test.each([
  [
    "the items of a list",
    CheckPlanRequestSchema,
    emptyFields(CheckPlanRequestSchema.field.parts.number << 3 | 2, 110_000),
  ],
  ["what follows a list of the wrong wire type", MemberAddRequestSchema, emptyFields(1 << 3, 60_000)],
])("in a request that is decoded at once, the first step counts %s", (_, schema, bytes) => {
  expect(() => checkSurplusFields(schema, bytes, "at once").next()).toThrow("100000 unknown or duplicate fields");
});

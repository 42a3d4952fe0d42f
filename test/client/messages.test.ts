import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { serviceDescriptors } from "../../src/api/mod.ts";
import { Inspect as InspectService } from "../../src/gen/keelson/v1/inspect_pb.ts";
import * as messages from "../../src/client/messages/mod.ts";
import type { Schema } from "../../src/client/messages/mod.ts";

const { Auth, Cluster, Inspect, KeelsonLease, KeelsonWatch, KV, Lease, Maintenance, Namespaces, Watch } = messages;
const METHODS = [Auth, Cluster, Inspect, KeelsonLease, KeelsonWatch, KV, Lease, Maintenance, Namespaces, Watch].flatMap(
  (service) => Object.values(service),
);

const DESCRIPTORS = new Map(
  [...serviceDescriptors, InspectService].flatMap((service) =>
    service.methods.map((method) => [`/${service.typeName}/${method.name}`, method] as const)
  ),
);

/** "int64", "repeated bytes", "optional int64" of a field in the generated code. */
function typeOf(field: DescField): string {
  const scalar = (type: ScalarType) => ScalarType[type].toLowerCase();
  if (field.fieldKind === "list") {
    return `repeated ${field.listKind === "scalar" ? scalar(field.scalar) : field.listKind}`;
  }
  const type = field.fieldKind === "scalar" ? scalar(field.scalar) : field.fieldKind;
  return (field.oneof !== undefined || field.proto.proto3Optional) && type !== "message" ? `optional ${type}` : type;
}

function compare(schema: Schema<unknown>, descriptor: DescMessage, seen: Set<string>): void {
  if (seen.has(descriptor.typeName)) return;
  seen.add(descriptor.typeName);
  const ours = schema.fields.map(([name, { number, type, isRepeated, isOptional }]) =>
    `${name} = ${number} ${isRepeated ? "repeated " : isOptional ? "optional " : ""}${type}`
  );
  const generated = descriptor.fields.map((field) => `${field.name} = ${field.number} ${typeOf(field)}`);
  expect([descriptor.typeName, ...ours]).toEqual([descriptor.typeName, ...generated]);
  for (const [name, field] of schema.fields) {
    const message = descriptor.fields.find((other) => other.name === name)?.message;
    if (field.schema !== undefined) compare(field.schema(), message!, seen);
  }
}

test("every table has the fields of the protocol, and every method its messages", () => {
  const seen = new Set<string>();
  for (const method of METHODS) {
    const descriptor = DESCRIPTORS.get(method.path);
    expect([method.path, descriptor !== undefined]).toEqual([method.path, true]);
    compare(method.request as Schema<unknown>, descriptor!.input, seen);
    compare(method.response as Schema<unknown>, descriptor!.output, seen);
  }
  expect(seen.size).toBeGreaterThan(60);
});

test("a message that was written reads back, whatever its numbers", () => {
  const { request } = KV.txn;
  const key = new Uint8Array([0, 255]);
  const decoded = request.decode(request.encode({
    compare: [{ key, target: 4, result: 3, lease: 0n }, { key, target: 0, version: -1n }],
    success: [{ request_put: { key, lease: -(1n << 63n), ignore_value: true } }, { request_range: {} }],
  }));
  expect(decoded.compare[0].lease).toBe(0n);
  expect(decoded.compare[0].version).toBeUndefined();
  expect(decoded.compare[1].version).toBe(-1n);
  expect(decoded.success[0].request_put).toEqual({
    key,
    value: new Uint8Array(0),
    lease: -(1n << 63n),
    prev_kv: false,
    ignore_value: true,
    ignore_lease: false,
  });
  expect(decoded.success[1].request_range?.limit).toBe(0n);
  expect(decoded.failure).toEqual([]);
});

test("nested messages read back at every size of their length", () => {
  for (const size of [0, 120, 16_376].flatMap((first) => Array.from({ length: 10 }, (_, more) => first + more))) {
    const success = [1, 2].map((byte) => ({ request_put: { value: new Uint8Array(size).fill(byte) } }));
    const decoded = messages.TxnRequest.decode(messages.TxnRequest.encode({ success })).success;
    expect(decoded.map((op) => op.request_put!.value)).toEqual(success.map((op) => op.request_put.value));
  }
});

test("fractions read back, alone and packed", () => {
  const { response } = Inspect.series;
  const lines = [{ name: "puts", values: [0.5, NaN, -3] }];
  // Our encoder writes repeated numbers one by one. Other encoders pack them, here as 12 bytes in field 3.
  expect(response.decode(response.encode({ lines })).lines[0].values).toEqual([0.5, NaN, -3]);
  const packed = new Uint8Array([0x1a, 14, 0x1a, 12, ...new Uint8Array(new Float32Array([0.5, NaN, -3]).buffer)]);
  expect(response.decode(packed).lines[0].values).toEqual([0.5, NaN, -3]);
  const phases = { disk_ms: 0.1 };
  const { response: slow } = Inspect.slowCalls;
  expect(slow.decode(slow.encode({ phases, code: -1 }))).toMatchObject({ phases, code: -1 });
});

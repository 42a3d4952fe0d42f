import { afterAll, describe, expect, test } from "bun:test";
import { create, type DescMethod, toBinary } from "@bufbuild/protobuf";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { concatBytes, utf8 } from "../../../../src/base/bytes.ts";
import { Auth } from "../../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV, type TxnRequest } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { pathOf } from "../../../../src/transport/rpc/call/mod.ts";
import { startServer } from "../../support.ts";

const { put, txn } = KV.method;
const { userGet } = Auth.method;
const server = await startServer();
afterAll(() => server.stop());

function nested(depth: number, width: number): TxnRequest {
  if (depth === 0) return create(txn.input);
  const operation = { request: { case: "requestTxn", value: nested(depth - 1, width) } } as const;
  return create(txn.input, { success: Array(width).fill(operation) });
}

const PUT = toBinary(put.input, create(put.input, { key: utf8("k") }));
const putWith = (bytes: ArrayLike<number>) => concatBytes([PUT, Uint8Array.from(bytes)]);

describe.each(["proto", "grpc-web+proto"])(
  "a request as %s that the library would decode slowly or differently",
  (type) => {
    async function errorOf(method: DescMethod, message: Uint8Array): Promise<string | undefined> {
      const response = await fetch(server.url + pathOf(method), {
        method: "POST",
        headers: { "content-type": `application/${type}` },
        body: Buffer.from(type === "proto" ? message : encodeEnvelope(0, message)),
      });
      const text = await response.text();
      if (type === "proto") return response.ok ? undefined : JSON.parse(text).message;
      return text.endsWith("grpc-status: 0\r\n") ? undefined : decodeURIComponent(text.split("grpc-message: ")[1]);
    }

    test.each<[string, DescMethod, Uint8Array]>([
      ["100,000 unknown fields", put, putWith(Buffer.alloc(200_000, Uint8Array.of(0x78, 1)))],
      ["a known field of another wire type", put, putWith([0x10, 5])],
      ["1,600 operations", txn, toBinary(txn.input, nested(2, 40))],
      ["100 nested transactions", txn, toBinary(txn.input, nested(100, 1))],
    ])("is served if it has %s", async (_, method, message) => {
      expect(await errorOf(method, message)).toBeUndefined();
    });

    test.each<[string, DescMethod, Uint8Array, string]>([
      ["truncated", put, putWith([0x12, 5]), "grpc: error unmarshalling request: "],
      ["not UTF-8", userGet, Uint8Array.of(0x0a, 1, 0xff), "grpc: error unmarshalling request: "],
      ["too long a transaction", txn, toBinary(txn.input, nested(1, 2000)), "etcdserver: too many operations"],
    ])("gets the error of native gRPC if it is %s", async (_, method, message, text) => {
      expect(await errorOf(method, message)).toStartWith(text);
    });
  },
);

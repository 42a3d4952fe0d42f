/** A unary method responds alike through Connect's router and on the direct path. */
import { create, fromBinary, toBinary, toJsonString } from "@bufbuild/protobuf";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { afterAll, describe, expect, test } from "bun:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { AT_ONCE_SIZE_MAX, WHOLE_RESPONSE_SIZE_MAX } from "../../../../src/http/call/mod.ts";
import {
  KV,
  type RangeRequest,
  RangeRequestSchema,
  RangeResponseSchema,
} from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Code, type Method, ownError, pathOf, RpcError } from "../../../../src/transport/rpc/call/mod.ts";
import { delay } from "../../../harness/until.ts";
import { bodyOf, pattern } from "../../../transport/rpc/relay/support.ts";
import { ask, type RawAnswer, startDoors } from "../../support.ts";

const REQUEST_SIZE_MAX = 10_000;
const PATH = pathOf(KV.method.range);

/** The key says what the handler does, and the limit how large its value is. */
const RANGE: Method = {
  kind: "unary",
  path: PATH,
  async handle(call, bytes) {
    const { key, limit } = decodeRequest(bytes);
    const action = Buffer.from(key).toString();
    if (action === "refuse") throw ownError("NAMESPACE_QUOTA_EXCEEDED", { metadata: { limit: "keys" }, waitMs: 1500 });
    if (action === "fail") throw new RpcError(Code.OUT_OF_RANGE, "etcdserver: ünusual 100%");
    if (action === "hang") return;
    if (action === "wait") await delay(5);
    const kvs = action === "" ? [] : [{ key, value: pattern(Number(limit)), lease: -(2n ** 63n) }];
    const response = toBinary(
      RangeResponseSchema,
      create(RangeResponseSchema, { kvs, header: kvs[0] && { revision: 7n } }),
    );
    if (action === "pieces") call.replyBody(bodyOf(response));
    else call.reply(response);
  },
};

function decodeRequest(bytes: Uint8Array): RangeRequest {
  try {
    return fromBinary(RangeRequestSchema, bytes);
  } catch {
    // As with native gRPC, it is the method that rejects malformed protobuf.
    throw new RpcError(Code.INTERNAL, "grpc: error unmarshalling request");
  }
}

const servers = await Promise.all(
  [[], [PATH]].map((paths) => startDoors([RANGE], { directPaths: new Set(paths), maxRequestSize: REQUEST_SIZE_MAX })),
);
afterAll(() => Promise.all(servers.map((server) => server.stop())));

interface Call {
  readonly key?: string;
  readonly limit?: number;
  /** It is sent in place of the encoded message. */
  readonly message?: string;
  /** The timeout in Connect's form, and in that of gRPC-Web. */
  readonly timeout?: readonly [string, string];
  readonly encoding?: string;
  /** Bytes that are missing at the end of the compressed message. */
  readonly cutSize?: number;
}

const CALLS: [name: string, call: Call, code: Code | { json: Code; proto: Code }][] = [
  ["an empty message", {}, Code.OK],
  ["a small response", { key: "a", limit: 10 }, Code.OK],
  ["a response that is worth compressing", { key: "a", limit: 2000 }, Code.OK],
  ["a response that is encoded in steps", { key: "a", limit: AT_ONCE_SIZE_MAX + 1 }, Code.OK],
  ["a large response", { key: "a", limit: WHOLE_RESPONSE_SIZE_MAX + 1 }, Code.OK],
  ["a large response in pieces", { key: "pieces", limit: WHOLE_RESPONSE_SIZE_MAX + 1 }, Code.OK],
  ["an error", { key: "fail" }, Code.OUT_OF_RANGE],
  ["an error with details and a retry delay", { key: "refuse" }, Code.RESOURCE_EXHAUSTED],
  ["a malformed message", { message: '{"key":' }, { json: Code.INVALID_ARGUMENT, proto: Code.INTERNAL }],
  ["a field of the wrong type", { message: '{"key":1}' }, { json: Code.INVALID_ARGUMENT, proto: Code.INTERNAL }],
  ["a message that is too large", { key: "k".repeat(REQUEST_SIZE_MAX) }, Code.RESOURCE_EXHAUSTED],
  ["a timeout that expires", { key: "hang", timeout: ["1", "1m"] }, Code.DEADLINE_EXCEEDED],
  ["a timeout of 2^31 ms", { key: "wait", timeout: [`${2 ** 31}`, "597H"] }, Code.OK],
  ["the longest timeout", { key: "wait", timeout: ["9999999999", "99999999H"] }, Code.OK],
  ["a malformed timeout", { timeout: ["soon", "5"] }, Code.INVALID_ARGUMENT],
  ["an unknown encoding", { encoding: "br" }, Code.UNIMPLEMENTED],
  ["gzip without its last byte", { key: "a", encoding: "gzip", cutSize: 1 }, Code.INVALID_ARGUMENT],
  ["gzip that is cut within its data", { key: "a", encoding: "gzip", cutSize: 10 }, Code.INVALID_ARGUMENT],
];

const TYPES = ["proto", "json", "grpc-web+proto", "grpc-web+json", "grpc-web-text"];

describe.each(TYPES.flatMap((type) => [[type, "identity"], [type, "gzip"]]))("%s with %s", (type, accepted) => {
  const isJson = type.endsWith("json");
  const isWeb = type.startsWith("grpc-web");
  const isText = type.endsWith("text");

  function send(url: string, { key = "", limit = 0, message, timeout, encoding = accepted, cutSize = 0 }: Call) {
    const request = create(RangeRequestSchema, { key: Buffer.from(key), limit: BigInt(limit) });
    let body = message ?? (isJson ? toJsonString(RangeRequestSchema, request) : toBinary(RangeRequestSchema, request));
    if (encoding === "gzip") body = gzipSync(body).subarray(0, -cutSize || undefined);
    if (isWeb) body = encodeEnvelope(Number(encoding === "gzip"), Buffer.from(body));
    if (isText) body = Buffer.from(body).toString("base64");
    const headers = {
      "content-type": `application/${type}`,
      [isWeb ? "grpc-encoding" : "content-encoding"]: encoding,
      [isWeb ? "grpc-accept-encoding" : "accept-encoding"]: accepted,
      ...timeout && (isWeb ? { "grpc-timeout": timeout[1] } : { "connect-timeout-ms": timeout[0] }),
    };
    return ask(url, PATH, { method: "POST", headers, body, isBinary: true });
  }

  /** What a client makes of a response. The framing and the compressed bytes may differ. */
  function decode({ status, headers: all, body }: RawAnswer) {
    const { date: _date, "content-length": _length, "transfer-encoding": _coding, ...headers } = all;
    const bytes = isText
      ? Buffer.concat(body.split(/(?<==)(?!=)/).map((part) => Buffer.from(part, "base64")))
      : Buffer.from(body, "latin1");
    const parts = isWeb ? envelopesOf(bytes) : [{ flags: Number(headers["content-encoding"] === "gzip"), data: bytes }];
    const texts = parts.map(({ flags, data }) => (flags & 1 ? gunzipSync(data) : data).toString("latin1"));
    return { status, headers, flags: parts.map(({ flags }) => flags), texts };
  }

  function codeOf({ status, texts }: ReturnType<typeof decode>): Code {
    if (isWeb) return Number(/grpc-status: (\d+)/.exec(texts.at(-1)!)![1]) as Code;
    return status === 200 ? Code.OK : Code[JSON.parse(texts[0]).code.toUpperCase() as keyof typeof Code];
  }

  test.each(CALLS)("%s", async (_, call, code) => {
    // The runtime warns of a timer that is too long, in a line that would break the JSON log.
    const warnings: Error[] = [];
    const warn = (warning: Error) => warnings.push(warning);
    process.on("warning", warn);
    const responses = await Promise.all(servers.map(({ url }) => send(url, call))).finally(() =>
      process.off("warning", warn)
    );
    const [routed, direct] = responses.map(decode);
    expect(direct).toEqual(routed);
    expect([codeOf(direct), warnings]).toEqual([typeof code === "object" ? code[isJson ? "json" : "proto"] : code, []]);
    if (code === Code.OK) expect(direct.texts[0].length).toBeGreaterThanOrEqual(call.limit ?? 0);
    if (code === Code.OK) expect(direct.flags[0]).toBe(Number(accepted === "gzip" && (call.limit ?? 0) >= 2000));
    if (call.key === "refuse") {
      expect(isWeb ? direct.texts[0] : `retry-after: ${direct.headers["retry-after"]}`).toContain("retry-after: 2");
    }
  });
});

function envelopesOf(bytes: Buffer): { flags: number; data: Buffer }[] {
  if (bytes.length === 0) return [];
  const end = 5 + bytes.readUInt32BE(1);
  expect(end).toBeLessThanOrEqual(bytes.length);
  return [{ flags: bytes[0], data: bytes.subarray(5, end) }, ...envelopesOf(bytes.subarray(end))];
}

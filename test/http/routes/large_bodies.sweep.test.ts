/** A large message is decompressed or parsed only for a caller whom its method may serve, and only within limits. */
import { afterAll, describe, expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { utf8 } from "../../../src/base/bytes.ts";
import { UNCHECKED_SIZE_MAX } from "../../../src/http/call/mod.ts";
import { measureJson } from "../../../src/http/routes/json/mod.ts";
import { ask, askHttp2, startServer, type TestServer } from "../support.ts";

type Fields = Record<string, string>;
type Send = (server: TestServer, json: string, fields?: Fields) => Promise<string>;

/** The result has the status, the status of gRPC-Web, and the body up to the end of its first line. */
function sender(path: string, type = "json", isGzip = false): Send {
  const encoding = { json: "content-encoding", "connect+json": "connect-content-encoding" }[type] ?? "grpc-encoding";
  return async ({ url }, json, fields) => {
    const message = isGzip ? gzipSync(json) : utf8(json);
    const body = type === "json" ? message : encodeEnvelope(Number(isGzip), message);
    const headers = { "content-type": `application/${type}`, ...isGzip && { [encoding]: "gzip" }, ...fields };
    const response = await (type === "json" ? ask : askHttp2)(url, path, { method: "POST", headers, body, lines: 1 });
    return `${response.status} ${response.headers["grpc-status"] ?? ""} ${response.body}`;
  };
}

const KEY = `"key":"${btoa("public")}"`;
const PUT = "/etcdserverpb.KV/Put";
const RANGE = "/etcdserverpb.KV/Range";
const padded = (fields: string): string => `{${" ".repeat(2 * UNCHECKED_SIZE_MAX)}${fields}}`;

async function startWithAuthentication(ringSize?: number, guestRole?: string): Promise<[TestServer, Fields]> {
  const server = await startServer({ ringSize }, { guestRole });
  const call = async (path: string, request: unknown) =>
    JSON.parse((await ask(server.url, `/v3/auth/${path}`, { method: "POST", body: JSON.stringify(request) })).body);
  await call("user/add", { name: "root", password: "root" });
  await call("user/grant", { user: "root", role: "root" });
  await call("role/add", { name: "guest" });
  await call("role/grant", { name: "guest", perm: { key: btoa("public") } });
  await call("enable", {});
  afterAll(() => server.stop());
  return [server, { authorization: (await call("authenticate", { name: "root", password: "root" })).token }];
}

const SERVERS = [
  ["on the core thread", ...await startWithAuthentication()],
  ["on a front thread, with a guest role", ...await startWithAuthentication(1 << 16, "guest")],
] as const;

const WRITES: [name: string, send: Send, fields: string][] = [
  ["Connect", sender(PUT), KEY],
  ["Connect with gzip", sender(PUT, "json", true), KEY],
  ["Connect's router", sender("/etcdserverpb.Auth/RoleList", "json", true), ""],
  ["gRPC-Web", sender(PUT, "grpc-web+json"), KEY],
  ["gRPC-Web with gzip", sender(PUT, "grpc-web+json", true), KEY],
  ["the gateway", sender("/v3/kv/put"), KEY],
  ["a campaign", sender("/v3/election/campaign"), `"name":"${btoa("office")}","lease":"0"`],
];
const STREAMS: [name: string, send: Send][] = [
  ["a stream of the gateway", sender("/v3/lease/keepalive")],
  ["a stream of Connect", sender("/etcdserverpb.Lease/LeaseKeepAlive", "connect+json", true)],
  ["a stream of responses", sender("/etcdserverpb.KV/RangeStream", "connect+json")],
];

describe.each(SERVERS)("%s", (_, server, root) => {
  test.each(WRITES)("%s gives a large request the error of a small one, without parsing it", async (_, send, json) => {
    for (const fields of [{}, { authorization: "wrong.1" }] as Fields[]) {
      const refusal = await send(server, `{${json}}`, fields);
      expect(refusal).toMatch(/user.*name.*is.*empty|invalid.*auth.*token/);
      expect(await send(server, padded("malformed"), fields)).toBe(refusal);
    }
  });

  test.each(WRITES.slice(0, -1))("%s serves a user's large request", async (_, send, json) => {
    expect(await send(server, padded(json), root)).toMatch(/^200 .*revision/s);
  });

  test.each(STREAMS)("%s checks the caller of a large message", async (_, send) => {
    expect(await send(server, padded("malformed"), { authorization: "wrong.1" })).toContain("invalid auth token");
    expect(await send(server, padded(KEY), root)).toContain("revision");
  });

  test("a stream of the gateway does not take many small messages for a large one", async () => {
    const body = `{"progress_request":{}}`.repeat(UNCHECKED_SIZE_MAX / 8) + `{"create_request":{${KEY}}}`;
    const headers = { authorization: "wrong.1" };
    const response = await ask(server.url, "/v3/watch", { method: "POST", headers, body, lines: 1 });
    expect(response.body).toStartWith('{"result"');
  });

  test("a login may be compressed, but not large", async () => {
    const send = sender("/etcdserverpb.Auth/Authenticate", "json", true);
    const login = '"name":"root","password":"root"';
    expect(await send(server, `{${login}}`)).toContain('"token"');
    expect(await send(server, padded(login))).toContain("user name is empty");
  });
});

test.each([RANGE, "/v3/kv/range"])("%s serves a large read without a token only to a guest", async (path) => {
  const [[, closed], [, open]] = SERVERS;
  const send = sender(path);
  expect(await send(open, padded(KEY))).toStartWith("200 ");
  expect(await send(closed, padded(KEY))).toBe(await send(closed, `{${KEY}}`));
});

describe.each([PUT, "/v3/kv/put"])("%s", (path) => {
  const [[, server, root]] = SERVERS;
  const base64 = Buffer.alloc(1_570_000, Uint8Array.of(0xfb, 0xef, 0xbe)).toString("base64");

  test("serves the largest value with each character escaped", async () => {
    expect(await sender(path)(server, `{${KEY},"value":"${base64.replaceAll("+", "\\u002b")}"}`, root))
      .toStartWith("200 ");
  }, 30_000);

  test("refuses content that cannot fit before it converts it", async () => {
    expect(await sender(path)(server, `{"lease":${"1".repeat(3_000_000)}}`, root)).toMatch(/^429 .*larger than/);
  });
});

test("the measured size does not exceed that of protobuf, even with line breaks in base64", () => {
  const value = Buffer.alloc(300_000).toString("base64").replace(/.{64}/g, "$&\r\n");
  expect(measureJson(utf8(JSON.stringify({ value }, undefined, 8)), 2)).toBeWithin(290_000, 300_000);
});

test("values are counted exactly, whatever their strings hold", () => {
  const json = utf8(String.raw`{"a":[ ],"b":{},"c":[1,"\",[{\\",[[]]]}`);
  expect(measureJson(json, 8)).toBe(0);
  expect(() => measureJson(json, 7)).toThrow("may have 7 values");
});

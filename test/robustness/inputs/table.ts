/** Every input that a member parses, with its limit from docs/limits.md and its costly shapes. */
import { gzipSync } from "node:zlib";
import { TUNNEL_PROTOCOL } from "../../../src/base/tunnel.ts";
import {
  bigEndian,
  block,
  bytesOf,
  envelope,
  type Fields,
  grpc,
  head,
  hpackString,
  http2,
  literal,
  post,
  raw,
  type Sender,
  UPGRADE,
  varint,
  webSocket,
  webSocketFrame,
} from "./senders.ts";

export interface Limit {
  /** The size in bytes, or the number of values for `JSON_VALUES`. */
  readonly size: number;
  /** The outcome beyond the limit. No input within the limit may have it, or its parser was not reached. */
  readonly refusal?: string;
  /** For an input that is known to miss its goal. The known limits name each. With `needsCaller`, it is for root. */
  readonly blockedMsMax?: number;
  /** Only the input of an identified caller is parsed at this size, so it is sent both with and without a token. */
  readonly needsCaller?: true;
}

export interface Input {
  readonly name: string;
  readonly limit: Limit;
  readonly make: (size: number) => Sender;
}

/** Each size is just below its limit, to leave space for the rest of the request. */
const HEAD = { size: 65_000, refusal: "431" };
const TARGET = { size: 16_000, refusal: "414" };
const BLOCK = { size: 260_000, refusal: "closed" };
const LIST = { size: 260_000, refusal: "reset" };
const MESSAGE = { size: 2_090_000 };
const UNCHECKED = { size: 32_000 };
const JSON_SIZE: Limit = { size: 16_770_000, needsCaller: true };
/** The most escapes, indentation or values. Their costs are near the goal or above, and depend on the JIT compiler. */
const JSON_PADDING = { ...JSON_SIZE, blockedMsMax: 600 };
const JSON_VALUES = { ...JSON_PADDING, size: 99_900 };
/** The base64 of the largest message. */
const JSON_CONTENT = { ...JSON_SIZE, size: 2_790_000 };
const SLOW_MESSAGE = { ...MESSAGE, blockedMsMax: 300 };
const SURPLUS = { ...SLOW_MESSAGE, size: 200_000 };
const TINY_FIELDS = { ...MESSAGE, blockedMsMax: 100 };
const RECORD = { size: 16_000 };
const TUNNEL_FIELDS = { size: 16_000, refusal: "closed" };
const LOGIN = { size: 4000 };

type Shapes = Record<string, (size: number) => string>;

function fill(unit: string, size: number): string {
  return unit.repeat(size / unit.length);
}

/** In each pattern, the part between « and » is repeated. */
function repeated(...patterns: string[]): Shapes {
  return Object.fromEntries(patterns.map((pattern) => {
    const [before, unit, after] = pattern.split(/[«»]/);
    return [JSON.stringify(pattern).slice(1, -1).replaceAll('\\"', '"'), (size) => before + fill(unit, size) + after];
  }));
}

/** Distinct names of four characters. */
function names(count: number): string[] {
  return Array.from({ length: count }, (_, i) => (10 * 36 ** 3 + i).toString(36));
}

function rows(what: string, limit: Limit, shapes: Shapes, send: (text: string) => Sender): Input[] {
  return Object.entries(shapes).map(([name, shape]) => ({
    name: `${what}: ${name}`,
    limit,
    make: (size) => send(shape(size)),
  }));
}

const RANGE = "/etcdserverpb.KV/Range";
const TXN = "/etcdserverpb.KV/Txn";
const AUTHENTICATE = "/etcdserverpb.Auth/Authenticate";
const JSON_TYPE = "application/json";
const PAGE: Fields = [["origin", "http://localhost"], ["content-type", JSON_TYPE]];
const GRPC: Fields = [["content-type", "application/grpc"], ["grpc-encoding", "gzip"]];

// --- Header blocks.

const LINES = {
  ...repeated("«a:\r\n»", "«cookie:a\r\n»", "«a:\r\n»(\r\n", "«a»\r\n", "a:« »\r\n", "a:b« »\r\n"),
  "many names": (size: number) => names(size / 7).map((name) => `${name}:\r\n`).join(""),
};
const CHUNKED = head("POST /v3/kv/range", [["transfer-encoding", "chunked"]]);
const ROUTES = ["GET /metrics", "GET /console/", "POST /v3/kv/range", `POST ${RANGE}`];

function* headerBlocks(): Iterable<Input> {
  const withLines = (request: string, lines: string) => `${head(request, PAGE).slice(0, -2)}${lines}\r\n`;
  const fields = {
    "many names": (size: number) => names(size / 36).map((name) => literal(name, "")).join(""),
    "one entry again and again": (size: number) => literal("cookie", "a", "\x40") + fill("\xbe", size / 39),
  };
  for (const request of ROUTES) {
    yield* rows(`fields of ${request}`, HEAD, LINES, (lines) => raw(withLines(request, lines)));
    yield* rows(`HTTP/2 fields of ${request}`, LIST, fields, (rest) => http2(block(request, PAGE) + rest));
  }
  yield* rows("fields on the metrics port", HEAD, LINES, (lines) => raw(withLines("GET /metrics", lines), "metrics"));
  yield* rows("trailers", HEAD, LINES, (lines) => raw(`${CHUNKED}0\r\n${lines}\r\n`));
  yield* rows(
    "request line",
    HEAD,
    repeated("«A» /", "GET «a»", "GET a://«@»#", "GET a://«a»#", "GET a://«a@»/ "),
    (line) => raw(head(line, [])),
  );
  yield* rows(
    "chunks",
    { size: HEAD.size },
    repeated("«1\r\n \r\n»", `«1;${"a".repeat(256)}\r\n \r\n»x`),
    (chunks) => raw(`${CHUNKED}${chunks}0\r\n\r\n`),
  );
  const call = block(`POST ${RANGE}`, GRPC);
  yield* rows("gRPC metadata", LIST, fields, (rest) => http2(call + rest, envelope("")));
  yield* rows("HPACK", { size: BLOCK.size }, {
    "size updates": (size) => fill("\x20", size) + call,
    "evictions": (size) => call + fill("\x41\0", size),
    "a large entry": (size) => call + literal("a-bin", fill("a", 4000), "\x40") + fill("\xbe", size - 4000),
    "a large name": (size) => call + literal(fill("a", 4000), "", "\x40") + fill("\x7e\0", size - 4000),
    "Huffman code": (size) => `${call}\0\x01a${hpackString(fill("\0\0\0\0\0", size), 0x80)}`,
  }, http2);
  yield* rows(
    "CONTINUATION",
    BLOCK,
    { "one byte each": (size) => fill("\x20", size / 10 - 200) + call },
    (text) => http2(text, "", 1),
  );
}

// --- The headers that a route interprets. HTTP/2 allows the longer values.

const VALUES = repeated("a« »b", "«,»", "«a, »(", "«1»S", "«=»a", "«\xe9»");
const TOKENS = {
  ...repeated("Bearer« »a", "«.»", "a.«1»", "Basic «YTpi»"),
  "nested JWT header": (size: number) => `${btoa(fill("[[[", size * 0.74))}.e30.AAAA`,
  "long JWT": (size: number) => `${btoa('{"alg":"HS256"}')}.${fill("AAAA", size)}.AAAA`,
};

const HEADERS: [request: string, others: Fields, names: string, more?: Shapes][] = [
  ["GET /metrics", [], "accept accept-encoding", repeated("gzip;q=«0»x", "«gzip;»")],
  ["GET /console/", [], "accept-encoding if-none-match", repeated("br;q=«0»x", "«br;»")],
  ["GET /kv/a", PAGE, "host origin referer user-agent", repeated("http://«a.»", "http://«\xe9»", "[«:»", "«.»a")],
  ["GET /kv/a", [], "accept accept-encoding if-none-match", repeated('«"a",»"a"', '"«1-»"')],
  ["PUT /kv/a", [], "if-match", repeated('«"a",»"a"')],
  ["GET /kv/a?watch", [], "last-event-id", repeated("«1»", "a-«1»")],
  ["GET /kv/a", [], "authorization", TOKENS],
  [`OPTIONS ${RANGE}`, [...PAGE, ["access-control-request-method", "POST"]], "access-control-request-headers"],
  [`POST ${RANGE}`, PAGE, "content-type content-encoding accept-encoding connect-timeout-ms idempotency-key"],
  [`POST ${RANGE}`, [["content-type", "application/grpc-web"]], "grpc-timeout grpc-encoding grpc-accept-encoding"],
  [
    `POST ${RANGE}`,
    GRPC,
    "grpc-timeout grpc-encoding grpc-accept-encoding a-bin hasleader client-api-version traceparent",
  ],
  [`POST ${RANGE}`, GRPC, "token", TOKENS],
  ["POST /v3/kv/range", [], "grpc-timeout grpc-metadata-a-bin authorization"],
  [`POST /console/api${RANGE}`, PAGE, "cookie", repeated("«; »a")],
];
const HTTP1_HEADERS =
  "host connection upgrade expect content-length transfer-encoding cookie sec-websocket-key sec-websocket-protocol";

function* headers(): Iterable<Input> {
  const replace = (others: Fields, name: string, value: string): Fields => [...new Map(others).set(name, value)];
  for (const [request, others, list, more] of HEADERS) {
    const body = others === GRPC ? envelope("\n\x01a") : request.startsWith("POST") ? '{"key":"YQ=="}' : "";
    for (const name of list.split(" ")) {
      yield* rows(
        `${name} of ${others === GRPC ? "gRPC" : request}`,
        BLOCK,
        { ...VALUES, ...more },
        (value) => http2(block(request, replace(others, name, value)), body),
      );
    }
  }
  for (const name of HTTP1_HEADERS.split(" ")) {
    yield* rows(
      `${name} of an upgrade`,
      HEAD,
      { ...VALUES, ...repeated("«0»x", ";« »a") },
      (value) => raw(head("GET /v3/watch", replace(UPGRADE, name, value))),
    );
  }
}

// --- Paths and queries.

const PATHS = repeated("«/»", "«/a»", "«/..»", "/«%41»", "/«%»", "/«\\»", "/«\xe9»");
const PARAMETERS = [
  ...[
    "key",
    "prefix",
    "prefix&after",
    "prefix&limit",
    "prefix&keys",
    "prefix&children",
    "key=a&revision",
    "key=a&serializable",
    "key=a&watch",
    "key=a&watch&lastEventId",
  ].map((query) => `GET /kv?${query}`),
  "PUT /kv/a?ttl",
  "POST /kv/a?renew",
  "GET /health?serializable",
  "GET /readyz?exclude",
];

function* targets(): Iterable<Input> {
  for (const root of ["", "/kv", "/v3", "/console", "/readyz"]) {
    yield* rows(`path below ${root}/`, TARGET, PATHS, (path) => raw(head(`GET ${root}${path}`, [])));
  }
  yield* rows("path over HTTP/2", BLOCK, PATHS, (path) => http2(block(`GET ${path}`, [])));
  yield* rows("path of gRPC", BLOCK, PATHS, (path) => http2(block(`POST ${path}`, GRPC)));
  for (const start of PARAMETERS) {
    yield* rows(
      start,
      TARGET,
      repeated("«1»", "«1»x", "«1s»", "1.«0»1s", "«%ff»%"),
      (value) => raw(head(`${start}=${value}`, [])),
    );
  }
  const queries = { ...repeated("«&»", "«exclude=a&»"), "many names": (size: number) => names(size / 5).join("&") };
  for (const [path, port] of [["/kv", "client"], ["/readyz", "client"], ["/health", "metrics"]] as const) {
    yield* rows(`query of ${path}`, TARGET, queries, (query) => raw(head(`GET ${path}?${query}`, []), port));
  }
}

// --- Bodies.

const SMALL_TRANSACTIONS = repeated('{"success":[«{},»{}]}', '{"compare":[«{"lease":1},»{}]}');

function* json(): Iterable<Input> {
  const long = repeated('{"key":"«AAAA»"}', '{"key":"«\\n»"}', '{"limit":«1»}', '{"limit":"«1»"}', '{"key":"«\xff»"}');
  const escaped = repeated(
    '{"key":"«\\u002b»"}',
    '{"key":"«\\u000a»"}',
    '{"key":"«\\u002d»"}',
    '{"«\\u0061»":1}',
    "{« »}",
  );
  const many: Shapes = {
    "empty operations": (count) => `{"success":[${"{},".repeat(count)}{}]}`,
    "comparisons": (count) => `{"compare":[${'{"version":"1"},'.repeat(count / 2)}1]}`,
    "many names": (count) => `{"${names(count).join('":1,"')}":1}`,
    "nested arrays": (count) => `{"a":${"[".repeat(count)}${"]".repeat(count)}}`,
  };
  const nested: Shapes = {
    "a key in nested transactions": (size) => {
      const depth = Math.floor(size / 15_000);
      return `${'{"success":[{"requestTxn":'.repeat(depth)}{"compare":[{"key":"${fill("AAAA", size)}"}]}${
        "}]}".repeat(depth)
      }`;
    },
  };
  for (const [what, range, txn] of [["gateway", "/v3/kv/range", "/v3/kv/txn"], ["Connect", RANGE, TXN]]) {
    yield* rows(`JSON of ${what}`, JSON_SIZE, long, (body) => post(range, JSON_TYPE, body));
    yield* rows(`JSON of ${what}`, JSON_PADDING, escaped, (body) => post(range, JSON_TYPE, body));
    yield* rows(`JSON content of ${what}`, JSON_CONTENT, long, (body) => post(range, JSON_TYPE, body));
    yield* rows(`small JSON of ${what}`, UNCHECKED, long, (body) => post(range, JSON_TYPE, body));
    yield* rows(`small JSON of ${what}`, UNCHECKED, SMALL_TRANSACTIONS, (body) => post(txn, JSON_TYPE, body));
    yield* rows(`JSON of ${what}`, JSON_VALUES, many, (body) => post(txn, JSON_TYPE, body));
    yield* rows(`JSON of ${what}`, JSON_CONTENT, nested, (body) => post(txn, JSON_TYPE, body));
  }
  for (const path of [RANGE, AUTHENTICATE]) {
    const send = (body: string) => post(path, JSON_TYPE, gzip(body), [["content-encoding", "gzip"]]);
    yield* rows(`zipped JSON of ${path}`, JSON_SIZE, long, send);
    yield* rows(`zipped JSON of ${path}`, JSON_PADDING, escaped, send);
  }
  yield* rows(
    "JSON of a WebSocket",
    JSON_PADDING,
    escaped,
    (body) => webSocket("/v3/watch", webSocketFrame(0x81, `{"create_request":${body}}`)),
  );
  // The runtime refuses to parse an integer with more digits than these.
  yield* rows(
    "JSON of gateway",
    { ...JSON_SIZE, size: 300_000 },
    { "scaled number": (size) => `{"limit":${fill("1", size)}0e-1}` },
    (body) => post("/v3/kv/range", JSON_TYPE, body),
  );
  yield* rows(
    "console login",
    LOGIN,
    repeated("«[»", '{"name":"«a»"}'),
    (body) => post("/console/api/session", JSON_TYPE, body, PAGE.slice(0, 1)),
  );
}

function field(tag: string, content: string): string {
  return tag + varint(content.length) + content;
}

function gzip(text: string): string {
  return gzipSync(bytesOf(text)).toString("latin1");
}

function* protobuf(): Iterable<Input> {
  const shapes = {
    ...repeated("«\n\0»", "«\x12\0»\xff", "«\x78\0»", "«\x7b»"),
    "one long field": (size: number) => field("\n", fill("a", size)),
  };
  for (const path of [RANGE, TXN, AUTHENTICATE, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"]) {
    yield* rows(`protobuf of ${path}`, TINY_FIELDS, shapes, (message) => grpc(path, message));
  }
  yield* rows(
    "protobuf over Connect",
    TINY_FIELDS,
    shapes,
    (message) => post(AUTHENTICATE, "application/proto", message),
  );
  yield* rows("watch creates", SLOW_MESSAGE, repeated("«\n\0»"), (message) => grpc("/keelson.v1.Watch/Watch", message));
  yield* rows(
    "one operation",
    SLOW_MESSAGE,
    repeated("«\n\0\x12\0»", "«\x22\0»"),
    (parts) => grpc(TXN, field("\x12", parts)),
  );
  for (const path of [RANGE, AUTHENTICATE]) {
    yield* rows(`surplus fields of ${path}`, SURPLUS, repeated("«\n\0»", "«\x78\0»"), (message) => grpc(path, message));
  }
  yield* rows(
    "watch filters",
    MESSAGE,
    repeated("«\x01»"),
    (list) => grpc("/etcdserverpb.Watch/Watch", field("\n", field("\x2a", list))),
  );
  const start = btoa(`\0${bigEndian(MESSAGE.size, 4)}`);
  yield* rows(
    "gRPC-Web text",
    MESSAGE,
    repeated("«AAAA»", "«AA==»", "«=»", "«\n»"),
    (text) => post(RANGE, "application/grpc-web-text", start + text),
  );
  const empty = gzip("");
  const compressed: Shapes = {
    "a bomb": (size) => fill(gzip(fill("\0", 1e6)), size),
    "empty members": (size) => fill(empty, size),
    "empty blocks": (size) => empty.slice(0, 10) + fill("\x02\x08\x20\x80\0", size),
  };
  yield* rows("gzip of gRPC", SLOW_MESSAGE, compressed, (message) => grpc(RANGE, message, "gzip"));
  yield* rows(
    "gzip of Connect",
    MESSAGE,
    compressed,
    (body) => post(RANGE, "application/proto", body, [["content-encoding", "gzip"]]),
  );
}

function* webSockets(): Iterable<Input> {
  const frame = webSocketFrame;
  const create = '{"create_request":{"key":"YQ=="}}';
  const watch = (frames: string) => webSocket("/v3/watch", frames + frame(0x81, create));
  yield* rows("WebSocket", { size: JSON_SIZE.size, refusal: "closed" }, {
    "one message": (size) => frame(0x81, fill(" ", size)),
  }, watch);
  yield* rows(
    "body of a tunnel",
    { size: 4_000_000 },
    repeated("«AA==»"),
    (body) =>
      webSocket(
        "/keelson.v1.Watch/Watch",
        frame(0x81, '{"content-type":"application/grpc-web-text"}') + frame(0x82, body),
        [["sec-websocket-protocol", TUNNEL_PROTOCOL]],
      ),
  );
  // The number of frames has no limit. This size is that of several reads.
  yield* rows("WebSocket", { size: 600_000 }, {
    "fragments": (size) => frame(1, "") + fill(frame(0, " "), size) + frame(0x80, ""),
    "empty messages": (size) => fill(frame(0x81, ""), size),
    "pings": (size) => fill(frame(0x89, ""), size),
  }, watch);
  yield* rows(
    "fields of a tunnel",
    TUNNEL_FIELDS,
    { "many names": (size) => `{"${names(size / 9).join('":1,"')}":1}` },
    (fields) =>
      webSocket("/keelson.v1.Watch/Watch", frame(0x81, fields) + frame(0x82, ""), [[
        "sec-websocket-protocol",
        TUNNEL_PROTOCOL,
      ]]),
  );
}

function clientHellos(): Input[] {
  const vector = (text: string, size = 2) => bigEndian(text.length, size) + text;
  return rows("ClientHello", RECORD, {
    "empty names": (size) => fill("\0\0\0\0", size),
    "a long name": (size) => `\0\0${vector(vector(`\0${vector(fill("a.", size))}`))}`,
    "many protocols": (size) => `\0\x10${vector(vector(fill("\x01a", size)))}`,
  }, (extensions) => {
    const hello = `\x03\x03${fill("\0", 33)}${vector("\x13\x01")}\x01\0${vector(extensions)}`;
    return raw(`\x16\x03\x01${vector(`\x01${vector(hello, 3)}`)}`, "tls", () => "response");
  });
}

export const INPUTS: readonly Input[] = [headerBlocks, headers, targets, json, protobuf, webSockets, clientHellos]
  .flatMap((group) => [...group()]);

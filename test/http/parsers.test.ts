/**
 * Each parser that faces anonymous clients returns or refuses, and does the same however its bytes are split. The inputs are
 * valid samples with random damage. KEELSON_PARSER_CASES sets their number for each parser and seed.
 */
import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { ConnectError } from "@connectrpc/connect";
import { checkSurplusFields } from "../../src/api/surplus_fields.ts";
import { Budget } from "../../src/transport/admission/mod.ts";
import { runThrough } from "../../src/base/steps.ts";
import { WireError } from "../../src/base/varint.ts";
import { AuthenticateRequestSchema } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { TxnRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import type { HttpRequest } from "../../src/http/exchange/mod.ts";
import { cleanPath, routeOf } from "../../src/http/exchange/paths.ts";
import { EnvelopeReader } from "../../src/http/routes/connect/envelopes.ts";
import { Base64Reader } from "../../src/http/routes/connect/web_text.ts";
import { JsonMessageError, messageFromJson } from "../../src/http/routes/gateway/json_reader.ts";
import { gatewayContext } from "../../src/http/routes/gateway/metadata.ts";
import { checkForLibrary, JsonSyntaxError, JsonValues, measureJson } from "../../src/http/routes/json/mod.ts";
import { conditionOf } from "../../src/http/routes/keys/etags.ts";
import { parametersOf, queryOf } from "../../src/http/routes/keys/request.ts";
import { FrameReader } from "../../src/http/routes/websocket/frames.ts";
import { readClientHello } from "../../src/io/system/net/client_hello.ts";
import type { Reservation } from "../../src/transport/admission/mod.ts";
import { BodyReader } from "../../src/transport/http1/body.ts";
import { parseRequestHead } from "../../src/transport/http1/head.ts";
import { HeadReader, MalformedError } from "../../src/transport/http1/head_reader.ts";
import { RpcError } from "../../src/transport/rpc/call/mod.ts";
import { gunzip } from "../../src/transport/rpc/grpc/gzip.ts";
import { parseTimeout } from "../../src/transport/rpc/grpc/timeout.ts";
import { ConnectionError } from "../../src/transport/rpc/http2/connection_error.ts";
import { FrameReader as Http2FrameReader } from "../../src/transport/rpc/http2/frame_reader.ts";
import { HpackDecoder, HpackError } from "../../src/transport/rpc/http2/hpack.ts";
import { decodeTxnRequest, decodeWatchRequest } from "../../src/transport/wire/mod.ts";
import { seeds } from "../harness/seeds.ts";
import { SimulatedRandom } from "../harness/simulated_disk.ts";
import { bytesOf, envelope, literal, webSocketFrame } from "../robustness/inputs/senders.ts";

const CASE_COUNT = Number(process.env.KEELSON_PARSER_CASES ?? 150);

type Parser = {
  readonly samples: readonly string[];
  /** Anything else that it throws is a fault. */
  readonly refusals: readonly (new (...parts: never[]) => Error)[];
} & ({ stream(chunks: Uint8Array[]): unknown } | { whole(bytes: Uint8Array, text: string): unknown });

const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");
const TXN = "\n\x05\x1a\x01a\x20\x01\x12\x09\x22\x07\x12\x05\x12\x03\n\x01a\x7b\x08\x01\x7c";
const TXN_JSON =
  '{"compare":[{"key":"YQ==","version":"1.50e1","result":1}],"success":[{"requestTxn":{}}],"a":[null,-0.1]}';

function jsonValues(chunks: Uint8Array[]): Uint8Array[] {
  const values = new JsonValues();
  const found: Uint8Array[] = [];
  for (const chunk of chunks) {
    values.feed(chunk);
    for (let value; (value = values.next()) !== undefined;) found.push(value.slice());
  }
  const last = values.last();
  return last === undefined ? found : [...found, last];
}

const PARSERS: Record<string, Parser> = {
  "an HTTP/1 head": {
    samples: ["POST http://u@a:1/b?c HTTP/1.1\r\nHost: a\r\nContent-Length: 01\nConnection: a, close \r\n\r\n"],
    refusals: [MalformedError],
    stream(chunks) {
      const reader = new HeadReader(true);
      for (const chunk of chunks) {
        const end = reader.read(chunk, 0);
        if (end >= 0) return parseRequestHead(reader.take(chunk, 0, end));
      }
      return undefined;
    },
  },
  "a chunked body": {
    samples: ["2;a=b\r\nab\r\n0A\r\n0123456789\r\n0\r\na: b\r\n\r\n"],
    refusals: [MalformedError],
    stream(chunks) {
      const reader = new BodyReader("chunked", 0);
      let body = "";
      for (const chunk of chunks) {
        for (let at = 0; at < chunk.length && !reader.isDone;) {
          at = reader.read(chunk, at);
          body += textOf(chunk.subarray(reader.dataStart, reader.dataEnd));
        }
      }
      return [body, reader.isDone];
    },
  },
  "HTTP/2 frames": {
    samples: ["PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\0\0\0\x04\0\0\0\0\0\0\0\x03\x01\x04\0\0\0\x01abc".repeat(3)],
    refusals: [ConnectionError],
    stream(chunks) {
      const frames: unknown[] = [];
      const take = (bytes: Uint8Array, start: number, size: number, ...header: number[]) =>
        frames.push([header, bytes.slice(start, start + size)]);
      const parts = [{ take }, new Budget().share("10.0.0.1:1"), { isTimeUp: () => false }];
      const reader = new Http2FrameReader(...parts as unknown as ConstructorParameters<typeof Http2FrameReader>);
      for (const chunk of chunks) reader.read(chunk);
      return frames;
    },
  },
  "HPACK": {
    samples: [
      `\x3f\x45\x82\x41\x8c\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff${literal("a", "b", "\x40")}\xbe\x7e\0`,
    ],
    refusals: [HpackError],
    whole(bytes) {
      const decoder = new HpackDecoder(128, 200);
      for (let i = 0; i < 2; i++) decoder.decode(bytes, 0, bytes.length);
      expect(decoder.tableSize).toBeWithin(0, 129);
    },
  },
  "WebSocket frames": {
    samples: [`\x01\x82maskab${webSocketFrame(0x89, "p")}\x80\xfe\0\x03maskcde${webSocketFrame(0x88, "")}`],
    refusals: [],
    stream(chunks) {
      const events: unknown[] = [];
      const note = (kind: string) => (what: unknown) => void events.push([kind, what]);
      const listener = { message: note("message"), ping: note("ping"), close: note("close") };
      const reader = new FrameReader(listener, { tryHold: () => true } as unknown as Reservation);
      for (const chunk of chunks) reader.feed(chunk);
      return events;
    },
  },
  "envelopes": {
    samples: [envelope("abcdefgh") + envelope("") + envelope("ijk", 1)],
    refusals: [ConnectError],
    stream(chunks) {
      const reader = new EnvelopeReader(100);
      const found = chunks.flatMap((chunk) => [...reader.read(chunk)]);
      reader.end();
      return found.map(({ flags, data }) => [flags, textOf(data)]);
    },
  },
  "gRPC-Web text": {
    samples: ["YWJjYQ==YWI=\r\nYWJj+/+/"],
    refusals: [ConnectError],
    stream(chunks) {
      const reader = new Base64Reader();
      const text = chunks.map((chunk) => textOf(reader.read(chunk))).join("");
      reader.end();
      return text;
    },
  },
  "the gateway's JSON": {
    samples: [TXN_JSON, ' {} \n {"a":true} '],
    refusals: [JsonSyntaxError, JsonMessageError],
    stream: (chunks) => jsonValues(chunks).map((value) => messageFromJson(TxnRequestSchema, value)),
  },
  "a string of the gateway": {
    samples: ['a\\n\\\\ud800\\uD83d\\udE00\\ud7ff\\udbff\\uDC00\xc3\xa9\\"'],
    refusals: [JsonSyntaxError, JsonMessageError],
    whole(_, text) {
      const [value] = jsonValues([bytesOf(`{"name":"${text}"}`)]);
      const { name } = JSON.parse(Buffer.from(value).toString());
      expect(messageFromJson(AuthenticateRequestSchema, value)).toMatchObject({ name: name.toWellFormed() });
    },
  },
  "the limits of Connect's JSON": {
    samples: [TXN_JSON],
    refusals: [RpcError],
    whole: (bytes) => [measureJson(bytes, 13), checkForLibrary(TxnRequestSchema, bytes)],
  },
  "a transaction": { samples: [TXN], refusals: [WireError], whole: decodeTxnRequest },
  "surplus fields": {
    samples: [TXN],
    refusals: [WireError],
    whole: (bytes) => runThrough(checkSurplusFields(TxnRequestSchema, bytes, "in steps")),
  },
  "a watch request": {
    samples: ["\n\x07\n\x01a\x2a\x02\0\x01\x12\x02\x08\x01\x1a\0"],
    refusals: [WireError],
    whole: decodeWatchRequest,
  },
  "gzip": { samples: [textOf(gzipSync("ab".repeat(40)))], refusals: [RpcError], whole: (bytes) => gunzip(bytes, 100) },
  "a ClientHello": {
    samples: [
      `\x16\x03\x01\0\x42${"\0".repeat(39)}\0\x02\x13\x01\x01\0\0\x13\0\0\0\x06\0\x04\0\0\x01a\0\x10\0\x05\0\x03\x02h2`,
    ],
    refusals: [],
    whole: readClientHello,
  },
  "a path": {
    samples: ["/v3beta/a/..//./%41/", "//kv/%ff"],
    refusals: [],
    whole(_, text) {
      routeOf(text);
      expect(cleanPath(cleanPath(text))).toBe(cleanPath(text));
    },
  },
  "a query": {
    samples: ["/kv/a%2fb?ttl=1.5h30s", "/kv?prefix=a+b&limit=10&revision=5&keys=1"],
    refusals: [RpcError],
    whole(_, target) {
      const query = queryOf({ method: "GET", target, sentPath: target.split("?")[0] } as HttpRequest);
      parametersOf("key" in query ? "a put" : "a list", query);
    },
  },
  "ETags": {
    samples: ['W/"a-1-b-gzip", "c"'],
    refusals: [RpcError],
    whole: (_, text) => conditionOf({ headers: new Map([["if-match", text]]) } as HttpRequest, "if-match"),
  },
  "timeouts and binary metadata": {
    samples: ["100m"],
    refusals: [RpcError],
    whole: (
      _,
      text,
    ) => [parseTimeout(text), gatewayContext(new Map([["grpc-timeout", text], ["grpc-metadata-a-bin", text]]))],
  },
};

/** Up to three times, replaces a few bytes by nothing, by a random byte, or by another part of the text. */
function damaged(random: SimulatedRandom, text: string): string {
  for (let count = random.below(4); count > 0; count--) {
    const at = random.below(text.length + 1);
    const from = random.below(text.length);
    const choices = ["", String.fromCharCode(random.below(256)), text.slice(from, from + 1 + random.below(12))];
    text = text.slice(0, at) + choices[random.below(3)] + text.slice(at + random.below(3));
  }
  return random.chance(0.1) ? text.slice(0, random.below(text.length)) : text;
}

function split(random: SimulatedRandom, bytes: Uint8Array): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  const sizeMax = 1 + random.below(20);
  for (let at = 0; at < bytes.length;) chunks.push(bytes.slice(at, at += 1 + random.below(sizeMax)));
  return chunks;
}

function outcomeOf(parser: Parser, text: string, chunks: Uint8Array[]): { result: unknown } | { refusal: string } {
  try {
    return { result: "stream" in parser ? parser.stream(chunks) : parser.whole(chunks[0], text) };
  } catch (error) {
    if (parser.refusals.some((kind) => error instanceof kind)) return { refusal: (error as Error).message };
    throw new Error(`a fault for ${JSON.stringify(text)}`, { cause: error });
  }
}

for (const [name, parser] of Object.entries(PARSERS)) {
  test.each(seeds([1]))(`the parser of ${name} returns or refuses, with seed %d`, (seed) => {
    const random = new SimulatedRandom(seed);
    const { samples } = parser;
    for (let i = 0; i < CASE_COUNT; i++) {
      const text = samples[i] ?? damaged(random, samples[i % samples.length]);
      const bytes = new Uint8Array(bytesOf(text));
      const outcome = outcomeOf(parser, text, [bytes]);
      if (i < samples.length) expect(outcome).not.toHaveProperty("refusal");
      if ("stream" in parser) expect([text, outcomeOf(parser, text, split(random, bytes))]).toEqual([text, outcome]);
    }
  });
}

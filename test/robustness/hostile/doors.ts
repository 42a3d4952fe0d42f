/** The bytes that a client sends for a request, in each protocol of the client port. */
import { toBinary, toJson } from "@bufbuild/protobuf";
import { concatBytes } from "../../../src/base/bytes.ts";
import { GATEWAY_ROUTES } from "../../../src/http/mod.ts";
import { CLIENT_PREFACE, Flag, FrameType, Setting } from "../../../src/transport/rpc/common/mod.ts";
import { bytes, pathOf } from "../../processes/client.ts";
import { type Fields, frame, headerBlock, requestFields, setting, uint32 } from "../../processes/connection.ts";
import type { CostlyRequest } from "./requests.ts";

/** What one connection sends: the same request again and again. */
export interface Conversation {
  /** The name of the method, or of another kind of request. */
  readonly name: string;
  readonly isHttp2: boolean;
  /** The bytes before the first request. With `isReading`, the HTTP/2 windows are fully open, and otherwise closed. */
  greeting(isReading: boolean): Uint8Array;
  /** The request number `i`, from 0. */
  request(i: number): Uint8Array;
}

export interface Door {
  readonly name: string;
  conversations(requests: readonly CostlyRequest[]): Conversation[];
}

const HOST = "Host: localhost\r\n";
const NOTHING = new Uint8Array(0);
const WINDOW_MAX = 0x7fff_ffff;
const DATA_SIZE_MAX = 16_384;
const PATHS = ["/metrics", "/health", "/version", "/readyz?verbose", "/livez?verbose", "/v3/none", "/none"];
const ROUTES = new Map(Object.entries(GATEWAY_ROUTES).map(([route, path]) => [path, route]));
const OPEN_STREAMS = 1000;
/** Frames that are valid or cost only their stream, and that serve no call. */
const USELESS_FRAMES: Readonly<Record<string, (i: number) => Uint8Array>> = {
  "SETTINGS": (i) => frame(FrameType.SETTINGS, 0, 0, setting(Setting.INITIAL_WINDOW_SIZE, i % 2)),
  "PING acknowledgment": () => frame(FrameType.PING, Flag.ACK, 0, new Uint8Array(8)),
  "PRIORITY": () => frame(FrameType.PRIORITY, 0, 1, new Uint8Array(5)),
  "empty DATA": () => frame(FrameType.DATA, 0, 1, NOTHING),
  "WINDOW_UPDATE": () => frame(FrameType.WINDOW_UPDATE, 0, 1, uint32(1)),
  "empty HEADERS": (i) => frame(FrameType.HEADERS, Flag.END_HEADERS, 2 * (OPEN_STREAMS + i) + 1, NOTHING),
};

export const DOORS: readonly Door[] = [
  {
    name: "gRPC",
    conversations: (requests) =>
      requests.map((request) =>
        http2(request, [["content-type", "application/grpc"], ["te", "trailers"]], prefixed(binaryOf(request)))
      ),
  },
  {
    name: "gRPC-Web",
    conversations: (requests) =>
      // Bidirectional streams need HTTP/2.
      requests.filter(({ method }) => method.methodKind !== "bidi_streaming").map((request) =>
        http1(request.name, pathOf(request.method), "application/grpc-web+proto", prefixed(binaryOf(request)))
      ),
  },
  {
    name: "Connect",
    conversations: (requests) =>
      requests.map((request) => {
        const isUnary = request.method.methodKind === "unary";
        const message = binaryOf(request);
        const type = isUnary ? "application/proto" : "application/connect+proto";
        return http2(request, [["content-type", type]], isUnary ? message : prefixed(message));
      }),
  },
  {
    name: "JSON gateway",
    conversations: (requests) =>
      onGateway(requests).map((request) => http1(request.name, request.route, "application/json", request.json)),
  },
  {
    name: "WebSocket",
    conversations: (requests) =>
      onGateway(requests).map(({ name, route, json }) => {
        const upgrade = bytes(
          `GET ${route} HTTP/1.1\r\n${HOST}Upgrade: websocket\r\nConnection: Upgrade\r\n` +
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
        );
        const text = webSocketText(json);
        return { name, isHttp2: false, greeting: () => upgrade, request: () => text };
      }),
  },
  {
    name: "HTTP/1.1",
    conversations: () =>
      PATHS.map((path) => {
        const request = bytes(`GET ${path} HTTP/1.1\r\n${HOST}\r\n`);
        return { name: path, isHttp2: false, greeting: () => NOTHING, request: () => request };
      }),
  },
  {
    name: "HTTP/2",
    conversations: () =>
      Object.entries(USELESS_FRAMES).map(([name, request]) => ({
        name,
        isHttp2: true,
        greeting: openStreams,
        request,
      })),
  },
];

/** Opens streams whose requests never end, so that frames can refer to them. */
function openStreams(): Uint8Array {
  const block = headerBlock(requestFields("/etcdserverpb.KV/Range", [["content-type", "application/grpc"]]));
  const streams = Array.from(
    { length: OPEN_STREAMS },
    (_, i) => frame(FrameType.HEADERS, Flag.END_HEADERS, 2 * i + 1, block),
  );
  return concatBytes([CLIENT_PREFACE, frame(FrameType.SETTINGS, 0, 0, NOTHING), ...streams]);
}

function http2({ name, method }: CostlyRequest, fields: Fields, body: Uint8Array): Conversation {
  // Under any other name Connect would refuse the request before it reaches its method.
  const block = headerBlock(
    requestFields(pathOf(method), fields).map((field) => field[0] === ":authority" ? [field[0], "localhost"] : field),
  );
  return {
    name,
    isHttp2: true,
    greeting: (isReading) =>
      concatBytes([
        CLIENT_PREFACE,
        frame(FrameType.SETTINGS, 0, 0, setting(Setting.INITIAL_WINDOW_SIZE, isReading ? WINDOW_MAX : 0)),
        frame(FrameType.WINDOW_UPDATE, 0, 0, uint32(WINDOW_MAX - 65_535)),
      ]),
    request(i) {
      const id = 2 * i + 1;
      const frames = [frame(FrameType.HEADERS, Flag.END_HEADERS, id, block)];
      for (let at = 0; at < body.length || at === 0; at += DATA_SIZE_MAX) {
        const isLast = at + DATA_SIZE_MAX >= body.length;
        frames.push(
          frame(FrameType.DATA, isLast ? Flag.END_STREAM : 0, id, body.subarray(at, at + DATA_SIZE_MAX)),
        );
      }
      return concatBytes(frames);
    },
  };
}

function http1(name: string, path: string, type: string, body: Uint8Array): Conversation {
  const head = `POST ${path} HTTP/1.1\r\n${HOST}Content-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n`;
  const request = concatBytes([bytes(head), body]);
  return { name, isHttp2: false, greeting: () => NOTHING, request: () => request };
}

function onGateway(requests: readonly CostlyRequest[]): { name: string; route: string; json: Uint8Array }[] {
  return requests.flatMap(({ name, method, message }) => {
    const route = ROUTES.get(pathOf(method));
    return route === undefined ? [] : [{ name, route, json: bytes(JSON.stringify(toJson(method.input, message))) }];
  });
}

function binaryOf({ method, message }: CostlyRequest): Uint8Array {
  return toBinary(method.input, message);
}

function prefixed(message: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(0), uint32(message.length), message]);
}

/** A client's frame; its mask is zero. */
function webSocketText(payload: Uint8Array): Uint8Array {
  const size = payload.length < 126 ? [payload.length] : [126, payload.length >> 8, payload.length & 0xff];
  return concatBytes([Uint8Array.of(0x81, 0x80 | size[0]!, ...size.slice(1), 0, 0, 0, 0), payload]);
}

/** Sends a call over each protocol, and records all that comes back. */
import { type DescMethod, fromBinary, fromJson, type Message, toBinary, toJsonString } from "@bufbuild/protobuf";
import { createEnvelopeReadableStream, encodeEnvelope } from "@connectrpc/connect/protocol";
import { concatBytes } from "../../../src/base/bytes.ts";
import { GATEWAY_ROUTES } from "../../../src/gen/gateway_routes.ts";
import { bytes, pathOf, text } from "../../processes/client.ts";
import type { Connection } from "../../processes/connection.ts";
import type { View } from "./view.ts";

const HTTP2_CANCEL = 8;

export interface Target {
  readonly url: string;
  readonly connection: Connection;
  readonly token: string | undefined;
}

/** Resolves when the call has ended. It is canceled when the view is closed. */
export type Send = (target: Target, view: View) => Promise<void>;
type Protocol = (method: DescMethod, requests: readonly Message[]) => Send;

export const PROTOCOLS: Readonly<Record<string, Protocol>> = {
  "gRPC": grpc,
  "Connect": (method, requests) => connect("proto", method, requests),
  "Connect with JSON": (method, requests) => connect("json", method, requests),
  "gRPC-Web": (method, requests) => enveloped("grpc-web", "proto", method, requests),
  "the gateway": gateway,
};

export function protocolsOf(method: DescMethod): string[] {
  // `fetch` uses HTTP/1.1, on which Connect and gRPC-Web have no bidirectional streams.
  const serves = (protocol: Protocol) =>
    protocol === gateway ? routeOf(method) !== undefined : protocol === grpc || method.methodKind !== "bidi_streaming";
  return Object.keys(PROTOCOLS).filter((name) => serves(PROTOCOLS[name]));
}

const CODECS = {
  proto: {
    encode: ({ input }: DescMethod, request: Message) => toBinary(input, request),
    decode: ({ output }: DescMethod, body: Uint8Array) => fromBinary(output, body),
  },
  json: {
    encode: ({ input }: DescMethod, request: Message) => bytes(toJsonString(input, request)),
    decode: ({ output }: DescMethod, body: Uint8Array) => fromJson(output, JSON.parse(text(body))),
  },
};
type Codec = keyof typeof CODECS;

function grpc(method: DescMethod, requests: readonly Message[]): Send {
  const encoded = requests.map((request) => toBinary(method.input, request));
  return async ({ connection, token }, view) => {
    const stream = connection.open(pathOf(method), token === undefined ? [] : [["token", token]]);
    stream.onHeaders = (fields) => view.addHeaders(fields);
    stream.onMessage = (message) => view.addMessage(method.output, fromBinary(method.output, message.slice()));
    view.signal.addEventListener("abort", () => stream.status ?? stream.reset(HTTP2_CANCEL));
    encoded.forEach((message, index) => stream.sendMessage(message, index === encoded.length - 1));
    const { code, message } = await stream.done;
    view.addHeaders(stream.trailers);
    view.addText(`status ${code} ${message}`);
  };
}

function connect(codec: Codec, method: DescMethod, requests: readonly Message[]): Send {
  if (method.methodKind !== "unary") return enveloped("connect", codec, method, requests);
  const { encode, decode } = CODECS[codec];
  return post(pathOf(method), codec, encode(method, requests[0]), async (response, view) => {
    view.addMessage(method.output, decode(method, await response.bytes()));
  });
}

function enveloped(protocol: string, codec: Codec, method: DescMethod, requests: readonly Message[]): Send {
  const { encode, decode } = CODECS[codec];
  const body = concatBytes(requests.map((request) => encodeEnvelope(0, encode(method, request))));
  return post(pathOf(method), `${protocol}+${codec}`, body, async (response, view) => {
    for await (const { flags, data } of createEnvelopeReadableStream(response.body!)) {
      if (flags === 0) view.addMessage(method.output, decode(method, data));
      else view.addText(text(data));
    }
  });
}

function gateway(method: DescMethod, requests: readonly Message[]): Send {
  const body = requests.map((request) => toJsonString(method.input, request, { useProtoFieldName: true })).join("\n");
  return post(routeOf(method)!, "json", bytes(body), async (response, view) => {
    for await (const line of linesOf(response)) {
      const json = JSON.parse(line);
      const result = method.methodKind === "unary" ? json : json.result;
      if (result === undefined) view.addText(line);
      else view.addMessage(method.output, fromJson(method.output, result));
    }
  });
}

function routeOf(method: DescMethod): string | undefined {
  return Object.keys(GATEWAY_ROUTES).find((route) => GATEWAY_ROUTES[route] === pathOf(method));
}

export function plainHttp(path: string, init: RequestInit): Send {
  return overHttp(path, init, async (response, view) => {
    if (!view.isStream) return view.addJson({ body: await response.text() });
    for await (const line of linesOf(response)) {
      if (line.startsWith("data:")) view.addJson(JSON.parse(line.slice("data:".length)));
      // The ID of an event has a random part, and so has the delay before a reconnection.
      else view.addText(line.replace(/^(id|retry):.*/, "$1"));
    }
  });
}

type ReadBody = (response: Response, view: View) => Promise<void>;

function post(path: string, type: string, body: Uint8Array, read: ReadBody): Send {
  const headers = { "content-type": `application/${type}` };
  return overHttp(path, { method: "POST", headers, body: body as BodyInit }, read);
}

function overHttp(path: string, init: RequestInit, read: ReadBody): Send {
  return async ({ url, token }, view) => {
    const headers = { ...init.headers, ...token === undefined ? {} : { authorization: token } };
    const response = await fetch(url + path, { ...init, headers, signal: view.signal });
    view.addText(`HTTP ${response.status}`);
    view.addHeaders(response.headers);
    if (response.ok) await read(response, view);
    else view.addText(await response.text());
  };
}

async function* linesOf(response: Response): AsyncGenerator<string> {
  let rest = "";
  for await (const piece of response.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + piece).split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
  if (rest !== "") yield rest;
}

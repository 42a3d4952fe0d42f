/** Logs every request and response, as etcd's proxy does. Messages with passwords or tokens are hidden. */

import { type DescMessage, type DescMethod, type DescService, fromBinary, toJsonString } from "@bufbuild/protobuf";
import { assert } from "../../../base/assert.ts";
import { attempt } from "../../../base/errors/attempt.ts";
import type { Logger } from "../../../io/log.ts";
import {
  type Call,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  type Method,
  pathOf,
} from "../../../transport/rpc/call/mod.ts";

/** For a message above this size, only the size is logged. */
const PROXY_LOGGED_SIZE_MAX = 4096;

export function withMessageLog(methods: readonly Method[], services: readonly DescService[], log: Logger): Method[] {
  const rpcs = new Map(services.flatMap((service) => service.methods).map((rpc) => [pathOf(rpc), rpc]));
  return methods.map((method): Method => {
    const { kind, path } = method;
    const rpc = rpcs.get(path);
    assert(rpc !== undefined, `${path} has no descriptor`);
    const writerOf = (call: Call, request?: Uint8Array): MessageWriter => {
      const writer = new MessageWriter(call, rpc, log);
      if (request !== undefined) writer.request(request);
      return writer;
    };
    switch (kind) {
      case "unary":
        return {
          kind,
          path,
          handle: (call, request) => method.handle(new LoggedUnaryCall(call, writerOf(call, request)), request),
        };
      case "server_streaming":
        return {
          kind,
          path,
          handle: (call, request) => method.handle(new LoggedStreamCall(call, writerOf(call, request)), request),
        };
      default:
        return { kind, path, handle: (call) => method.handle(new LoggedStreamCall(call, writerOf(call))) };
    }
  });
}

class MessageWriter {
  readonly #rpc: DescMethod;
  readonly #log: Logger;
  readonly #fields: Readonly<Record<string, string>>;

  constructor({ peer }: Call, rpc: DescMethod, log: Logger) {
    this.#rpc = rpc;
    this.#log = log;
    this.#fields = { "grpc.service": rpc.parent.typeName, "grpc.method": rpc.name, "peer.address": peer };
  }

  request(message: Uint8Array): void {
    const content = textOf(this.#rpc.input, message);
    const fields = { "grpc.request.content": content, ...this.#fields };
    this.#log.info("received payload logged as grpc.request.content field", fields);
  }

  response(message: Uint8Array): void {
    this.#respond(textOf(this.#rpc.output, message));
  }

  largeResponse({ size }: MessageBody): void {
    this.#respond(`${size} bytes`);
  }

  #respond(content: string): void {
    const fields = { "grpc.response.content": content, ...this.#fields };
    this.#log.info("returned response payload logged as grpc.response.content field", fields);
  }
}

function textOf(schema: DescMessage, message: Uint8Array): string {
  if (schema.fields.some(({ name }) => name === "password" || name === "token")) return "(hidden)";
  if (message.length > PROXY_LOGGED_SIZE_MAX) return `${message.length} bytes`;
  return attempt(() => toJsonString(schema, fromBinary(schema, message))) ?? "(malformed)";
}

class LoggedUnaryCall extends ForwardedUnaryCall {
  readonly #writer: MessageWriter;

  constructor(target: ConstructorParameters<typeof ForwardedUnaryCall>[0], writer: MessageWriter) {
    super(target);
    this.#writer = writer;
  }

  override reply(message: Uint8Array): void {
    this.#writer.response(message);
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    this.#writer.largeResponse(body);
    super.replyBody(body);
  }
}

class LoggedStreamCall extends ForwardedStreamCall {
  readonly #writer: MessageWriter;

  constructor(target: ConstructorParameters<typeof ForwardedStreamCall>[0], writer: MessageWriter) {
    super(target);
    this.#writer = writer;
  }

  override onMessage(listener: (message: Uint8Array) => void): void {
    super.onMessage((message) => {
      this.#writer.request(message);
      listener(message);
    });
  }

  override send(message: Uint8Array): boolean {
    this.#writer.response(message);
    return super.send(message);
  }

  override sendBody(body: MessageBody): boolean {
    this.#writer.largeResponse(body);
    return super.sendBody(body);
  }
}

/** Every message in the log, as etcd's proxy writes it; those with passwords are left out. */

import { type DescMessage, type DescService, fromBinary, toJsonString } from "@bufbuild/protobuf";
import type { Logger } from "../../../io/log.ts";
import {
  type Call,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  type Method,
} from "../../../transport/rpc/call/mod.ts";

/** Size of a message that is written to the log in full. */
const PROXY_LOGGED_SIZE_MAX = 4096;

export function withMessageLog(methods: readonly Method[], services: readonly DescService[], log: Logger): Method[] {
  const known = new Map<string, Messages>();
  for (const { typeName, methods } of services) {
    for (const method of methods) known.set(`/${typeName}/${method.name}`, method);
  }
  return methods.map((method): Method => {
    const { kind, path } = method;
    const { input, output } = known.get(path)!;
    const writerOf = (call: Call) => new MessageWriter(call, { input, output }, log);
    switch (kind) {
      case "unary":
        return {
          kind,
          path,
          handle(call, request) {
            const writer = writerOf(call);
            writer.request(request);
            return method.handle(new LoggedUnaryCall(call, writer), request);
          },
        };
      case "server_streaming":
        return {
          kind,
          path,
          handle(call, request) {
            const writer = writerOf(call);
            writer.request(request);
            return method.handle(new LoggedStreamCall(call, writer), request);
          },
        };
      default:
        return { kind, path, handle: (call) => method.handle(new LoggedStreamCall(call, writerOf(call))) };
    }
  });
}

interface Messages {
  readonly input: DescMessage;
  readonly output: DescMessage;
}

class MessageWriter {
  readonly #messages: Messages;
  readonly #log: Logger;
  readonly #fields: Readonly<Record<string, string>>;

  constructor({ path, peer }: Call, messages: Messages, log: Logger) {
    const [, service, method] = path.split("/");
    this.#messages = messages;
    this.#log = log;
    this.#fields = { "grpc.service": service, "grpc.method": method, "peer.address": peer };
  }

  request(message: Uint8Array): void {
    const content = textOf(this.#messages.input, message);
    const fields = { "grpc.request.content": content, ...this.#fields };
    this.#log.info("received payload logged as grpc.request.content field", fields);
  }

  response(message: Uint8Array): void {
    this.#respond(textOf(this.#messages.output, message));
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
  try {
    return toJsonString(schema, fromBinary(schema, message));
  } catch {
    return "(malformed)";
  }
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

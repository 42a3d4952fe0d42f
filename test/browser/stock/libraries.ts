/**
 * Runs in the browser: three RPC libraries with their defaults. Each is called as its generated code calls it. The messages
 * are protobuf-es's for all of them, since the generator of `grpc-web` is no npm package.
 */

import { create, type DescMessage, type DescMethod, fromBinary, type Message, toBinary } from "@bufbuild/protobuf";
import { ConnectError, type Transport } from "@connectrpc/connect";
import { createAsyncIterable } from "@connectrpc/connect/protocol";
import { createConnectTransport, createGrpcWebTransport } from "@connectrpc/connect-web";
import { GrpcStatusCode, GrpcWebFetchTransport } from "@protobuf-ts/grpcweb-transport";
import type { IMessageType } from "@protobuf-ts/runtime";
import { type RpcError, ServiceType } from "@protobuf-ts/runtime-rpc";
import { GrpcWebClientBase, MethodDescriptor, MethodType } from "grpc-web";

type Fields = Record<string, string>;

export interface Library {
  unary(method: DescMethod, request: object, headers?: Fields): Promise<Message>;
  /** Resolves if the stream ends. */
  stream(method: DescMethod, request: object, headers: Fields, onMessage: (message: Message) => void): Promise<void>;
  /** "CODE: message" */
  describe(error: unknown): string;
}

/** With `hasCredentials`, each library is set up as on a page behind an authenticating proxy. */
export const LIBRARIES = {
  "grpc-web": grpcWeb,
  "protobuf-ts": protobufTs,
  "connect-web, Connect": (baseUrl: string, hasCredentials: boolean) =>
    connectWeb(createConnectTransport({ baseUrl, ...hasCredentials && { fetch: fetchWithCredentials } })),
  "connect-web, gRPC-Web": (baseUrl: string, hasCredentials: boolean) =>
    connectWeb(createGrpcWebTransport({ baseUrl, ...hasCredentials && { fetch: fetchWithCredentials } })),
};

const fetchWithCredentials = ((url, init) => fetch(url, { ...init, credentials: "include" })) as typeof fetch;

function codecOf(schema: DescMessage) {
  return {
    toBinary: (request: object) => toBinary(schema, create(schema, request as Message)),
    fromBinary: (bytes: Uint8Array) => fromBinary(schema, bytes),
  };
}

function grpcWeb(baseUrl: string, withCredentials: boolean): Library {
  const client = new GrpcWebClientBase(withCredentials ? { withCredentials } : {});
  const describe = ({ parent, name, input, output }: DescMethod, type: string) => {
    const path = `/${parent.typeName}/${name}`;
    const [encode, decode] = [codecOf(input).toBinary, codecOf(output).fromBinary];
    return [
      baseUrl + path,
      new MethodDescriptor<object, Message>(path, type, Object, Object as never, encode, decode),
    ] as const;
  };
  return {
    unary(method, request, headers = {}) {
      const [url, descriptor] = describe(method, MethodType.UNARY);
      return new Promise((resolve, reject) => {
        client.rpcCall(
          url,
          request,
          headers,
          descriptor,
          (error, response) => error ? reject(error) : resolve(response),
        );
      });
    },
    stream(method, request, headers, onMessage) {
      const [url, descriptor] = describe(method, MethodType.SERVER_STREAMING);
      return new Promise((resolve, reject) => {
        client.serverStreaming(url, request, headers, descriptor).on("data", onMessage).on("error", reject)
          .on("end", resolve);
      });
    },
    describe: (error) => `${(error as { code: number }).code}: ${(error as Error).message}`,
  };
}

function protobufTs(baseUrl: string, hasCredentials: boolean): Library {
  const transport = new GrpcWebFetchTransport({
    baseUrl,
    ...hasCredentials && { fetchInit: { credentials: "include" } },
  });
  const infoOf = ({ parent, name, input, output, methodKind }: DescMethod) => {
    const [I, O] = [input, output].map((schema) => codecOf(schema) as unknown as IMessageType<Message>);
    return new ServiceType(parent.typeName, [{ name, I, O, serverStreaming: methodKind !== "unary" }]).methods[0];
  };
  return {
    unary: async (method, request, meta = {}) =>
      (await transport.unary(infoOf(method), request, transport.mergeOptions({ meta }))).response as Message,
    async stream(method, request, meta, onMessage) {
      const call = transport.serverStreaming(infoOf(method), request, transport.mergeOptions({ meta }));
      for await (const message of call.responses) onMessage(message as Message);
    },
    describe(error) {
      const { code, message } = error as RpcError;
      // It leaves the percent-encoding of the message to its caller.
      return `${GrpcStatusCode[code as keyof typeof GrpcStatusCode]}: ${decodeURIComponent(message)}`;
    },
  };
}

function connectWeb(transport: Transport): Library {
  return {
    unary: async (method, request, headers) =>
      (await transport.unary(method as never, undefined, undefined, headers, request as never)).message,
    async stream(method, request, headers, onMessage) {
      const requests = createAsyncIterable([request as never]);
      const { message } = await transport.stream(method as never, undefined, undefined, headers, requests);
      for await (const each of message) onMessage(each);
    },
    describe: (error) => `${ConnectError.from(error).code}: ${ConnectError.from(error).rawMessage}`,
  };
}

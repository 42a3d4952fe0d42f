/** The suite's definitions. They are compiled from its Go module at test time, so the types here name only what is read. */
import { create, createFileRegistry, type FileRegistry, fromBinary, type Message } from "@bufbuild/protobuf";
import type { GenMessage, GenService } from "@bufbuild/protobuf/codegenv2";
import {
  type Any,
  DescriptorProtoSchema,
  FieldDescriptorProto_Type as Type,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import type { Code } from "../../../src/transport/rpc/call/mod.ts";

const PACKAGE = "connectrpc.conformance.v1";

export interface WantedError {
  code: Code;
  message?: string;
  details: Any[];
}

export type UnaryRequest = Message & {
  responseDefinition?: {
    response: { case: "responseData"; value: Uint8Array } | { case: "error"; value: WantedError } | { case: undefined };
    responseDelayMs: number;
  };
};

export type StreamRequest = Message & {
  responseDefinition?: { responseData: Uint8Array[]; responseDelayMs: number; error?: WantedError };
  fullDuplex?: boolean;
};

export type ServerRequest = Message & {
  clientTlsCert: Uint8Array;
  messageReceiveLimit: number;
  useTls: boolean;
  serverCreds?: { cert: Uint8Array; key: Uint8Array };
};

type Output = GenMessage<Message & { payload?: object }>;

type ConformanceService = GenService<{
  unary: { methodKind: "unary"; input: GenMessage<UnaryRequest>; output: Output };
  serverStream: { methodKind: "server_streaming"; input: GenMessage<StreamRequest>; output: Output };
  bidiStream: { methodKind: "bidi_streaming"; input: GenMessage<StreamRequest>; output: Output };
}>;

/**
 * `google.protobuf.Any` as it looks in JSON: the type's URL, and the fields of a request. None of our messages has an Any, so
 * our transports have no type registry, and print this message in its place.
 */
const INLINE_REQUEST = create(DescriptorProtoSchema, {
  name: "InlineRequest",
  field: [
    { name: "type_url", jsonName: "@type", type: Type.STRING },
    {
      name: "unary",
      jsonName: "responseDefinition",
      type: Type.MESSAGE,
      typeName: `.${PACKAGE}.UnaryResponseDefinition`,
    },
    {
      name: "stream",
      jsonName: "responseDefinition",
      type: Type.MESSAGE,
      typeName: `.${PACKAGE}.StreamResponseDefinition`,
    },
    { name: "full_duplex", jsonName: "fullDuplex", type: Type.BOOL },
    { name: "request_data", jsonName: "requestData", type: Type.BYTES },
  ].map((field, index) => ({ ...field, number: index + 1 })),
});

export class Definitions {
  /** The service has only the methods that the test server implements. */
  readonly service: ConformanceService;
  readonly isJson: boolean;
  readonly #published: FileRegistry;

  constructor(descriptorSet: Uint8Array, codec: string) {
    this.isJson = codec === "CODEC_JSON";
    this.#published = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet));
    const set = fromBinary(FileDescriptorSetSchema, descriptorSet);
    const [file] = set.file.filter(({ service }) => service.length > 0);
    const [service] = file.service;
    service.method = service.method.filter(({ name }) => ["Unary", "ServerStream", "BidiStream"].includes(name));
    if (this.isJson) {
      const fields = file.messageType.flatMap(({ nestedType }) => nestedType).flatMap(({ field }) => field);
      for (const field of fields) if (field.name === "requests") field.typeName = `.${PACKAGE}.${INLINE_REQUEST.name}`;
      file.messageType.push(INLINE_REQUEST);
    }
    this.service = createFileRegistry(set).getService(`${PACKAGE}.${service.name}`) as ConformanceService;
  }

  /** A message as it is published, by its full name or its name in the package. */
  message<Shape extends Message = Message & Record<string, unknown>>(name: string): GenMessage<Shape> {
    return (this.#published.getMessage(name) ?? this.#published.getMessage(`${PACKAGE}.${name}`)) as GenMessage<Shape>;
  }
}

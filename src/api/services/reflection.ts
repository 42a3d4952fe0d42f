/** Server reflection as grpc-go implements it. A stream gets each file once, followed by the files that it imports. */
import { type DescFile, type DescMessage, type DescService, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import * as v1 from "../../gen/grpc/reflection/v1/reflection_pb.ts";
import * as v1alpha from "../../gen/grpc/reflection/v1alpha/reflection_pb.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import { Code } from "../../transport/rpc/call/mod.ts";
import { implement } from "../implement.ts";
import type { CallContext } from "../implementation.ts";
import type { DerivedHost } from "./local_services.ts";

/** The two versions differ only in their package. */
type ServerReflectionRequest = v1.ServerReflectionRequest | v1alpha.ServerReflectionRequest;
type ReflectionResponse =
  | { case: "fileDescriptorResponse"; value: { fileDescriptorProto: Uint8Array[] } }
  | { case: "allExtensionNumbersResponse"; value: { baseTypeName: string; extensionNumber: number[] } }
  | { case: "listServicesResponse"; value: { service: { name: string }[] } }
  | { case: "errorResponse"; value: { errorCode: Code; errorMessage: string } };

interface ReflectionParts {
  readonly scheduler: Scheduler;
  /** Returns the index of protobuf descriptors. It is built at the first request, which most servers never get. */
  readonly registry: () => Registry;
}

const methods = { serverReflectionInfo: { access: "open", effect: "none", handle: reflect } } as const;

export const reflectionService = implement(v1.ServerReflection, setUp, methods);
export const reflectionAlphaService = implement(v1alpha.ServerReflection, setUp, methods);

function setUp({ descriptors, clock }: DerivedHost): ReflectionParts {
  let registry: Registry | undefined;
  return { scheduler: Scheduler.of(clock), registry: () => registry ??= new Registry(descriptors) };
}

async function* reflect<Request extends ServerReflectionRequest>(
  requests: AsyncIterable<Request>,
  { registry, scheduler, call }: ReflectionParts & CallContext,
): AsyncGenerator<{ validHost: string; originalRequest: Request; messageResponse: ReflectionResponse }> {
  const sent = new Set<DescFile>();
  for await (const request of requests) {
    yield { validHost: request.host, originalRequest: request, messageResponse: registry().respond(request, sent) };
    await scheduler.pace(call.budget.time);
  }
}

class Registry {
  readonly #serviceNames: string[];
  readonly #files = new Map<string, DescFile>();
  /** A cache of encoded files, because encoding a file costs far more than requesting it. */
  readonly #encoded = new Map<DescFile, Uint8Array>();
  readonly #symbols = new Map<string, DescFile>();
  /** Numbers of the extensions of a message, with the files that define them. */
  readonly #extensions = new Map<string, Map<number, DescFile>>();

  constructor(services: readonly DescService[]) {
    this.#serviceNames = services.map((service) => service.typeName).sort();
    for (const service of services) this.#addFile(service.file);
  }

  #addFile(file: DescFile): void {
    const name = `${file.name}.proto`;
    if (this.#files.has(name)) return;
    this.#files.set(name, file);
    for (const message of file.messages) this.#addMessage(message, file);
    for (const { typeName } of file.enums) this.#symbols.set(typeName, file);
    for (const service of file.services) {
      this.#symbols.set(service.typeName, file);
      for (const method of service.methods) this.#symbols.set(`${service.typeName}.${method.name}`, file);
    }
    for (const extension of file.extensions) {
      this.#symbols.set(extension.typeName, file);
      const numbers = this.#extensions.get(extension.extendee.typeName) ?? new Map<number, DescFile>();
      this.#extensions.set(extension.extendee.typeName, numbers.set(extension.number, file));
    }
    for (const dependency of file.dependencies) this.#addFile(dependency);
  }

  #addMessage(message: DescMessage, file: DescFile): void {
    this.#symbols.set(message.typeName, file);
    for (const field of message.fields) this.#symbols.set(`${message.typeName}.${field.name}`, file);
    for (const { typeName } of message.nestedEnums) this.#symbols.set(typeName, file);
    for (const nested of message.nestedMessages) this.#addMessage(nested, file);
  }

  respond({ messageRequest }: ServerReflectionRequest, sent: Set<DescFile>): ReflectionResponse {
    switch (messageRequest.case) {
      case "fileByFilename":
        return this.#fileResponse(this.#files.get(messageRequest.value), sent);
      case "fileContainingSymbol":
        return this.#fileResponse(this.#symbols.get(messageRequest.value), sent);
      case "fileContainingExtension": {
        const { containingType, extensionNumber } = messageRequest.value;
        return this.#fileResponse(this.#extensions.get(containingType)?.get(extensionNumber), sent);
      }
      case "allExtensionNumbersOfType": {
        const baseTypeName = messageRequest.value;
        if (!this.#symbols.has(baseTypeName)) return notFound();
        const extensionNumber = [...this.#extensions.get(baseTypeName)?.keys() ?? []].sort((a, b) => a - b);
        return { case: "allExtensionNumbersResponse", value: { baseTypeName, extensionNumber } };
      }
      case "listServices":
        return { case: "listServicesResponse", value: { service: this.#serviceNames.map((name) => ({ name })) } };
      default:
        return {
          case: "errorResponse",
          value: { errorCode: Code.INVALID_ARGUMENT, errorMessage: "invalid MessageRequest: <nil>" },
        };
    }
  }

  #encode(file: DescFile): Uint8Array {
    let bytes = this.#encoded.get(file);
    if (bytes === undefined) this.#encoded.set(file, bytes = toBinary(FileDescriptorProtoSchema, file.proto));
    return bytes;
  }

  #fileResponse(file: DescFile | undefined, sent: Set<DescFile>): ReflectionResponse {
    if (file === undefined) return notFound();
    const fileDescriptorProto: Uint8Array[] = [];
    const add = (each: DescFile, isAsked: boolean) => {
      if (sent.has(each) && !isAsked) return;
      sent.add(each);
      fileDescriptorProto.push(this.#encode(each));
      for (const dependency of each.dependencies) add(dependency, false);
    };
    add(file, true);
    return { case: "fileDescriptorResponse", value: { fileDescriptorProto } };
  }
}

function notFound(): ReflectionResponse {
  return { case: "errorResponse", value: { errorCode: Code.NOT_FOUND, errorMessage: "proto: not found" } };
}

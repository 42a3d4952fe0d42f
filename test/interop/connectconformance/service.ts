/** The suite's service: each request says how to respond, and the response describes what the server has received. */
import { create, toBinary } from "@bufbuild/protobuf";
import { anyPack } from "@bufbuild/protobuf/wkt";
import { implement } from "../../../src/api/mod.ts";
import { StatusSchema } from "../../../src/gen/google/rpc/status_pb.ts";
import { type Call, RpcError } from "../../../src/transport/rpc/call/mod.ts";
import type { Definitions, StreamRequest, UnaryRequest, WantedError } from "./definitions.ts";

type Request = UnaryRequest | StreamRequest;

const OPEN = { access: "open", effect: "none" } as const;

export function conformanceService(definitions: Definitions) {
  const packed = (request: Request) => anyPack(definitions.message(request.$typeName), request);

  function inlined(request: Request): object {
    const { $typeName, responseDefinition, ...fields } = request;
    const kind = $typeName === definitions.service.method.unary.input.typeName ? "unary" : "stream";
    return { ...fields, typeUrl: packed(request).typeUrl, [kind]: responseDefinition };
  }

  const echoed = definitions.isJson ? inlined : packed;

  /** If no response has described the call, a detail of the error does. */
  function errorOf({ code, message = "", details }: WantedError, head?: object, requests: Request[] = []): RpcError {
    const schema = definitions.message("ConformancePayload.RequestInfo");
    const own = head === undefined
      ? []
      : [anyPack(schema, create(schema, { ...head, requests: requests.map(packed) }))];
    const status = create(StatusSchema, { code, message, details: [...details, ...own] });
    return new RpcError(code, message, toBinary(StatusSchema, status));
  }

  async function* respond(requests: AsyncIterable<StreamRequest> | StreamRequest[], call: Call) {
    const head = headOf(call);
    const unreported: StreamRequest[] = [];
    let first: StreamRequest | undefined;
    let sentCount = 0;
    const hasMore = () => sentCount < (first?.responseDefinition?.responseData.length ?? 0);
    async function next() {
      const requestInfo = unreported.length === 0
        ? undefined
        : { ...sentCount === 0 && head, requests: unreported.splice(0).map(echoed) };
      await Bun.sleep(first?.responseDefinition?.responseDelayMs ?? 0);
      return { payload: { data: first?.responseDefinition?.responseData[sentCount++], requestInfo } };
    }
    for await (const request of requests) {
      first ??= request;
      unreported.push(request);
      if (!first.fullDuplex) continue;
      if (!hasMore()) break;
      yield next();
    }
    while (hasMore()) yield next();
    const error = first?.responseDefinition?.error;
    if (error !== undefined) throw errorOf(error, sentCount === 0 ? head : undefined, unreported);
  }

  return implement(definitions.service, (_: void) => ({}), {
    unary: {
      ...OPEN,
      async handle(request, { call }) {
        const head = headOf(call);
        const { response, responseDelayMs = 0 } = request.responseDefinition ?? {};
        await Bun.sleep(responseDelayMs);
        if (response?.case === "error") throw errorOf(response.value, head, [request]);
        const data = response?.case === "responseData" ? response.value : undefined;
        return { payload: { data, requestInfo: { ...head, requests: [echoed(request)] } } };
      },
    },
    serverStream: { ...OPEN, handle: (request, { call }) => (call.sendHeaders(), respond([request], call)) },
    bidiStream: { ...OPEN, handle: (requests, { call }) => (call.sendHeaders(), respond(requests, call)) },
  });
}

/** The metadata and the timeout of a call. */
function headOf({ metadata, deadlineMs }: Call): object {
  const byName = Map.groupBy(metadata.entries(), ([name]) => name);
  return {
    requestHeaders: Array.from(byName, ([name, pairs]) => ({ name, value: pairs.map(([, value]) => value) })),
    timeoutMs: deadlineMs === Infinity ? undefined : BigInt(Math.floor(deadlineMs - performance.now())),
  };
}
